//! Compiles `proto/*.proto` into Rust with nothing but cargo.

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo::rerun-if-changed=proto");
    let descriptors = protox::compile(["calls.proto"], ["proto"])?;
    let mut config = prost_build::Config::new();
    config.btree_map(["."]).skip_debug([".runtime.v1.AuthConfig"]).compile_fds(descriptors)?;
    Ok(())
}
