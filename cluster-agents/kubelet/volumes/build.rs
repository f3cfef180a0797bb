//! Compiles `proto/csi.proto` into Rust with nothing but cargo.

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo::rerun-if-changed=proto");
    let descriptors = protox::compile(["csi.proto"], ["proto"])?;
    // Without `Debug`, the secrets in requests cannot end up in a log.
    prost_build::Config::new().btree_map(["."]).skip_debug(["."]).compile_fds(descriptors)?;
    Ok(())
}
