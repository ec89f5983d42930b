# A Nova KMS application file. It holds no secret: commit it, and copy it into the image.
# Change it with novakmsctl app.
format=2
app_id=2
chain_id=84532
app_registry=0xeeca21c4fb0efe8903038ea65f66bd9259f41f48
kms_app_id=1
kms_registry=0xd40bb9927a1cf72b06f65210a3a05e7015b13b1b
kms_generations=0x9e083756b9287c3f1380aa7a3289eadb37ba80b8
signer=0x4ad1fc282e13ac3a81ba17d1e52f9f10322ad2bb
signer_generation=0
derive_generation=0
nodes='vsock:8001 vsock:8002 vsock:8003'
hosts='arn:aws:iam::123456789012:role/wallet'
derive_kdf=nova-v2
#novakms: key=cards newest=1 pin=0 added=1798724677548
key='cards xaes-256-gcm per-user versions=1@0 current=1'
#novakms: key=tokens newest=1 pin=0 added=1798724677548
key='tokens hmac-sha256 versions=1@0 current=1'
#novakms: key=users newest=1 pin=0 added=1798724677548
key='users secp256k1 per-user versions=1@0 current=1'
