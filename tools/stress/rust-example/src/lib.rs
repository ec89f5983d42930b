// SPDX-License-Identifier: Apache-2.0
//! Calls novakms-agent with the same keys and defaults as `connect()` of the SDKs.
use std::{env, error::Error, time::Duration};

use alloy_primitives::hex;
use alloy_signer_aws::AwsSigner;
use aws_sdk_kms::config::{BehaviorVersion, Credentials, Region, retry::RetryConfig};
use pb::{
    agent_service_client::AgentServiceClient, key_service_client::KeyServiceClient,
    kms_service_client::KmsServiceClient,
};
use sha2::{Digest, Sha256};
use tonic::transport::{Channel, Endpoint};

#[allow(clippy::all)]
pub mod pb {
    tonic::include_proto!("novakms.v1");
}

pub type Result<T> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

const NAME_BYTES_MAX: usize = 255;

fn from_agent(name: &str) -> Result<String> {
    Ok(env::var(name)
        .map_err(|_| format!("{name} is not set; use novakms-agent --aws-kms-port"))?)
}

/// Returns the name of a user's key. Pass an integer id as its decimal digits.
pub fn user_key(name: &str, user: &str) -> Result<String> {
    if user.is_empty() {
        return Err("the user id is empty".into());
    }
    if name.contains(['#', '@', ':', '~']) {
        return Err("with a user, the name must be a key's name alone".into());
    }
    let mut key = format!("{name}#");
    for byte in user.bytes() {
        if byte.is_ascii_graphic() && !b":#%".contains(&byte) {
            key.push(byte.into());
        } else {
            key += &format!("%{byte:02X}");
        }
    }
    if key.len() > NAME_BYTES_MAX {
        key = format!("{name}#%%{}", hex::encode(Sha256::digest(user)));
    }
    Ok(key)
}

/// Returns an Ethereum signer for a key's name, or for a result of [`user_key`].
/// It signs through the agent's AWS KMS port, with the application file's current version.
pub async fn signer(key: &str, chain_id: u64) -> Result<AwsSigner> {
    let config = aws_sdk_kms::Config::builder()
        .behavior_version(BehaviorVersion::latest())
        .endpoint_url(from_agent("AWS_ENDPOINT_URL_KMS")?)
        .region(Region::new("us-east-1"))
        .credentials_provider(Credentials::new("dummy", "dummy", None, None, "agent"))
        .http_client(aws_smithy_http_client::Builder::new().build_http())
        .retry_config(RetryConfig::standard())
        .build();
    let aws = aws_sdk_kms::Client::from_conf(config);
    Ok(AwsSigner::new(aws, format!("alias/{key}"), Some(chain_id)).await?)
}

/// A connection to the agent. Clones share it.
#[derive(Clone)]
pub struct Kms {
    channel: Channel,
    application: pb::GetApplicationResponse,
}

impl Kms {
    /// Reads the settings of the agent's application file. Fails if the agent has none.
    pub async fn connect() -> Result<Self> {
        let channel = Endpoint::try_from(format!("unix://{}", from_agent("NOVAKMS_SOCKET")?))?
            .timeout(Duration::from_secs(30))
            .connect_lazy();
        let application = AgentServiceClient::new(channel.clone())
            .get_application(pb::GetApplicationRequest {})
            .await?
            .into_inner();
        Ok(Self {
            channel,
            application,
        })
    }

    /// Returns the generated client for named keys. Version 0 means the file's current version.
    pub fn keys(&self) -> KeyServiceClient<Channel> {
        KeyServiceClient::new(self.channel.clone())
    }

    /// Returns the generated client for reads and conditional writes. Its `derive`, `put`,
    /// `delete` and their batches have other defaults than the SDKs; use the methods below.
    pub fn store(&self) -> KmsServiceClient<Channel> {
        KmsServiceClient::new(self.channel.clone())
    }

    /// Derives 32 bytes with the file's KDF and generation.
    pub async fn derive(&self, path: &[u8], context: &[u8]) -> Result<Vec<u8>> {
        let request = pb::DeriveRequest {
            path: path.into(),
            context: context.into(),
            length: 32,
            kdf: self.application.derive_kdf,
            generation: self.application.derive_generation,
        };
        let derived = self.store().derive(request).await?.into_inner();
        if derived.generation != self.application.derive_generation {
            return Err("the key is from another generation; upgrade the nodes".into());
        }
        Ok(derived.key)
    }

    /// Stores a value on a quorum of nodes. After an error, the write may have been executed.
    pub async fn put(&self, key: &[u8], value: &[u8]) -> Result<()> {
        let request = pb::PutRequest {
            key: key.into(),
            value: value.into(),
            durability: pb::Durability::Quorum.into(),
            ..Default::default()
        };
        self.store().put(request).await?;
        Ok(())
    }

    /// Deletes a value on a quorum of nodes, and returns whether it existed.
    pub async fn delete(&self, key: &[u8]) -> Result<bool> {
        let request = pb::DeleteRequest {
            key: key.into(),
            durability: pb::Durability::Quorum.into(),
            ..Default::default()
        };
        Ok(self.store().delete(request).await?.into_inner().existed)
    }
}
