# A Nova KMS application file. It holds no secret: commit it, and copy it into the image.
# Change it with novakmsctl app.
format=2
app_id=2
chain_id=84532
app_registry=0xeeca21c4fb0efe8903038ea65f66bd9259f41f48
kms_app_id=1
kms_registry=0xd40bb9927a1cf72b06f65210a3a05e7015b13b1b
kms_generations=0x9e083756b9287c3f1380aa7a3289eadb37ba80b8
signer=0x6ef3f1ca332c95bbf1872585ddc7273c9353ed88
signer_generation=0
derive_generation=0
nodes='vsock:8001 vsock:8002 vsock:8003'
hosts='arn:aws:iam::123456789012:role/wallet'
derive_kdf=nova-v2
#novakms: key=cards newest=1 pin=0 added=1798676850588
key='cards xaes-256-gcm per-user versions=1@0 current=1'
#novakms: key=users newest=1 pin=0 added=1798676850588
key='users secp256k1 per-user versions=1@0 current=1'
