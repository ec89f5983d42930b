// SPDX-License-Identifier: Apache-2.0
use std::{env, error::Error, time::Duration};

use alloy_consensus::{SignableTransaction, TxEip1559, TxEnvelope};
use alloy_network::{TxSigner, eip2718::Encodable2718};
use alloy_primitives::{TxKind, U256, hex};
use alloy_signer_aws::AwsSigner;
use aws_sdk_kms::config::{BehaviorVersion, Credentials, Region, retry::RetryConfig};
use tonic::{Code, transport::Endpoint};

#[allow(dead_code, clippy::all)]
mod pb {
    tonic::include_proto!("novakms.v1");
}

const CHAIN_ID: u64 = 84532; // Base Sepolia

fn from_agent(name: &str) -> Result<String, String> {
    env::var(name).map_err(|_| format!("{name} is not set; use novakms-agent --aws-kms-port"))
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let [_, payout, recipient, nonce] = &env::args().collect::<Vec<_>>()[..] else {
        return Err("usage: wallet PAYOUT_ID RECIPIENT NONCE".into());
    };

    // Sign through the AWS KMS port.
    let config = aws_sdk_kms::Config::builder()
        .behavior_version(BehaviorVersion::latest())
        .endpoint_url(from_agent("AWS_ENDPOINT_URL_KMS")?)
        .region(Region::new("us-east-1"))
        .credentials_provider(Credentials::new("dummy", "dummy", None, None, "agent"))
        .http_client(aws_smithy_http_client::Builder::new().build_http())
        .retry_config(RetryConfig::standard())
        .build();
    let aws = aws_sdk_kms::Client::from_conf(config);
    let signer = AwsSigner::new(aws, "alias/wallet".into(), Some(CHAIN_ID)).await?;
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

    // Call everything else over gRPC.
    let channel = Endpoint::try_from(format!("unix://{}", from_agent("NOVAKMS_SOCKET")?))?
        .timeout(Duration::from_secs(30))
        .connect_lazy();
    let mut store = pb::kms_service_client::KmsServiceClient::new(channel.clone());
    let mut keys = pb::key_service_client::KeyServiceClient::new(channel);

    let request = pb::GetPublicKeyRequest {
        name: "wallet".into(),
        version: 1,
    };
    let wallet = keys.get_public_key(request).await?.into_inner();

    // Only the first transaction of a payout is stored, and only that one is printed.
    let key = format!("payouts/{payout}").into_bytes();
    let request = pb::PutIfRequest {
        key: key.clone(),
        value: signed.encoded_2718(),
        condition: pb::Condition::Absent.into(),
        ..Default::default()
    };
    match store.put_if(request).await {
        Err(status) if status.code() != Code::AlreadyExists => return Err(status.into()),
        _ => {}
    }
    let request = pb::GetLatestRequest {
        key,
        ..Default::default()
    };
    let stored = store.get_latest(request).await?.into_inner();
    println!("{} {}", wallet.address, hex::encode_prefixed(stored.value));
    Ok(())
}
