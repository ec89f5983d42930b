// SPDX-License-Identifier: Apache-2.0
//! Prints what `check` compares with the Python SDK. User ids are in hex, because some contain NUL.
use alloy_primitives::hex;
use alloy_signer::Signer;
use wallet::{Kms, Result, pb, signer, user_key};

async fn describe(kms: &Kms, name: &str, user: &str) -> Result<String> {
    let key = user_key(name, user)?;
    let request = pb::GetPublicKeyRequest {
        name: key.clone(),
        ..Default::default()
    };
    let public = kms.keys().get_public_key(request).await?.into_inner();
    let signing = signer(&key, 1).await?.address();
    Ok(format!("{key} {} {signing}", public.address))
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<()> {
    let kms = Kms::connect().await?;
    println!("{}", hex::encode(kms.derive(b"disk", b"a").await?));
    kms.put(b"k", b"v").await?;
    kms.delete(b"k").await?;
    for argument in std::env::args().skip(1) {
        let (name, user) = argument
            .split_once('=')
            .ok_or("usage: compare NAME=HEX...")?;
        let line = describe(&kms, name, &String::from_utf8(hex::decode(user)?)?).await;
        println!("{}", line.as_deref().unwrap_or("refused"));
    }
    Ok(())
}
