// SPDX-License-Identifier: Apache-2.0
fn main() -> std::io::Result<()> {
    let proto = "../../../proto";
    println!("cargo::rerun-if-changed={proto}");
    tonic_prost_build::configure()
        .build_server(false)
        .compile_protos(
            &["novakms/v1/agent.proto", "novakms/v1/keys.proto"],
            &[proto],
        )
}
