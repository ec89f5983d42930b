// SPDX-License-Identifier: Apache-2.0
//! Signs a transfer from a user's wallet, at most one for each payout.
use std::env;

use alloy_consensus::{SignableTransaction, TxEip1559, TxEnvelope};
use alloy_network::{TxSigner, eip2718::Encodable2718};
use alloy_primitives::{TxKind, U256, hex};
use tonic::Code;
use wallet::{Kms, Result, pb, signer, user_key};

const CHAIN_ID: u64 = 84532; // Base Sepolia

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<()> {
    let [_, user, payout, recipient, nonce] = &env::args().collect::<Vec<_>>()[..] else {
        return Err("usage: wallet USER_ID PAYOUT_ID RECIPIENT NONCE".into());
    };

    let kms = Kms::connect().await?;
    let signer = signer(&user_key("users", user)?, CHAIN_ID).await?;
    let mut transaction = TxEip1559 {
        chain_id: CHAIN_ID,
        nonce: nonce.parse()?,
        to: TxKind::Call(recipient.parse()?),
        value: U256::from(1),
        gas_limit: 21_000,
        max_fee_per_gas: 2_000_000_000,
        max_priority_fee_per_gas: 1_000_000,
        ..Default::default()
    };
    let signature = signer.sign_transaction(&mut transaction).await?;
    let signed = TxEnvelope::from(transaction.into_signed(signature));

    // Only the first transaction of a payout is stored, and only that one is printed.
    let key = format!("payouts/{payout}").into_bytes();
    let request = pb::PutIfRequest {
        key: key.clone(),
        value: signed.encoded_2718(),
        condition: pb::Condition::Absent.into(),
        ..Default::default()
    };
    match kms.store().put_if(request).await {
        Err(status) if status.code() != Code::AlreadyExists => return Err(status.into()),
        _ => {}
    }
    let request = pb::GetLatestRequest {
        key,
        ..Default::default()
    };
    let stored = kms.store().get_latest(request).await?.into_inner();
    println!(
        "{} {}",
        signer.address(),
        hex::encode_prefixed(stored.value)
    );
    Ok(())
}
