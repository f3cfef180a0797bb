//! The sandbox image: a program of four system calls that holds a pod's namespaces open, in an OCI archive.
//!
//! The program is machine code, so that building kstore needs no second compiler run and no static C library. It
//! ignores SIGCHLD, which has the kernel reap orphans in a shared process namespace, and exits on SIGINT or SIGTERM.

use ring::digest::{SHA256, digest};
use serde_json::{Value, json};

pub(super) const IMAGE: &str = "kstore.local/pause:1";

#[rustfmt::skip]
const AMD64: &[&[u8]] = &[
    // rt_sigaction(SIGCHLD, &{SIG_IGN, 0, 0, 0}, NULL, 8)
    &[0x6a, 0, 0x6a, 0, 0x6a, 0, 0x6a, 1], // push 0; push 0; push 0; push 1
    &[0xbf, 17, 0, 0, 0],                  // mov edi, 17
    &[0x48, 0x89, 0xe6],                   // mov rsi, rsp
    &[0x31, 0xd2],                         // xor edx, edx
    &[0x41, 0xba, 8, 0, 0, 0],             // mov r10d, 8
    &[0xb8, 13, 0, 0, 0, 0x0f, 0x05],      // mov eax, 13; syscall
    // rt_sigprocmask(SIG_BLOCK, &{SIGINT, SIGTERM}, NULL, 8)
    &[0x68, 0x02, 0x40, 0, 0],             // push 0x4002
    &[0x31, 0xff],                         // xor edi, edi
    &[0x48, 0x89, 0xe6],                   // mov rsi, rsp
    &[0xb8, 14, 0, 0, 0, 0x0f, 0x05],      // mov eax, 14; syscall
    // while rt_sigtimedwait(&{SIGINT, SIGTERM}, NULL, NULL, 8) < 0 {}
    &[0x48, 0x89, 0xe7],                   // mov rdi, rsp
    &[0x31, 0xf6],                         // xor esi, esi
    &[0xb8, 128, 0, 0, 0, 0x0f, 0x05],     // wait: mov eax, 128; syscall
    &[0x85, 0xc0, 0x78, 0xf5],             // test eax, eax; js wait
    // exit_group(0)
    &[0x31, 0xff],                         // xor edi, edi
    &[0xb8, 231, 0, 0, 0, 0x0f, 0x05],     // mov eax, 231; syscall
];

/// The same calls.
#[rustfmt::skip]
const ARM64: &[u32] = &[
    0xd280_0020, 0xa9bf_7fff, 0xa9bf_7fe0, // mov x0, 1; stp xzr, xzr, [sp, -16]!; stp x0, xzr, [sp, -16]!
    0xd280_0220, 0x9100_03e1,              // mov x0, 17; mov x1, sp
    0xd280_0002, 0xd280_0103,              // mov x2, 0; mov x3, 8
    0xd280_10c8, 0xd400_0001,              // mov x8, 134; svc 0

    0xd288_0040, 0xf900_03e0,              // mov x0, 0x4002; str x0, [sp]
    0xd280_0000, 0xd280_10e8, 0xd400_0001, // mov x0, 0; mov x8, 135; svc 0

    0xd280_0001, 0xd280_1128,              // mov x1, 0; mov x8, 137
    0x9100_03e0, 0xd400_0001, 0xb7ff_ffc0, // wait: mov x0, sp; svc 0; tbnz x0, 63, wait

    0xd280_0000, 0xd280_0bc8, 0xd400_0001, // mov x0, 0; mov x8, 94; svc 0
];

/// The image for this machine, as `ctr images import` reads it.
pub(super) fn archive() -> Vec<u8> {
    let (architecture, program) = program();
    let layer = tar(&[("pause".to_owned(), &program)]);
    let config = json!({
        "architecture": architecture,
        "os": "linux",
        "config": {"Entrypoint": ["/pause"], "User": "65535:65535"},
        "rootfs": {"type": "layers", "diff_ids": [format!("sha256:{}", sha256(&layer))]},
    })
    .to_string();
    let manifest = json!({
        "schemaVersion": 2,
        "config": descriptor("config.v1+json", config.as_bytes()),
        "layers": [descriptor("layer.v1.tar", &layer)],
    })
    .to_string();
    let mut named = descriptor("manifest.v1+json", manifest.as_bytes());
    named["annotations"] = json!({"io.containerd.image.name": IMAGE});
    let index = json!({"schemaVersion": 2, "manifests": [named]}).to_string();
    let blob = |bytes| (format!("blobs/sha256/{}", sha256(bytes)), bytes);
    tar(&[
        ("oci-layout".to_owned(), br#"{"imageLayoutVersion":"1.0.0"}"#),
        ("index.json".to_owned(), index.as_bytes()),
        blob(manifest.as_bytes()),
        blob(config.as_bytes()),
        blob(&layer),
    ])
}

/// The name of this machine's architecture in images, and the executable for it.
fn program() -> (&'static str, Vec<u8>) {
    const EM_X86_64: u16 = 62;
    const EM_AARCH64: u16 = 183;
    if cfg!(target_arch = "aarch64") {
        let code: Vec<u8> = ARM64.iter().flat_map(|word| word.to_le_bytes()).collect();
        ("arm64", elf(EM_AARCH64, &code))
    } else {
        ("amd64", elf(EM_X86_64, &AMD64.concat()))
    }
}

/// A static executable whose one segment is the whole file.
fn elf(machine: u16, code: &[u8]) -> Vec<u8> {
    const BASE: u64 = 0x40_0000;
    const HEADER: u16 = 64;
    const SEGMENT: u16 = 56;
    let start = u64::from(HEADER + SEGMENT);
    let size = start + code.len() as u64;
    [
        b"\x7fELF\x02\x01\x01\0\0\0\0\0\0\0\0\0",
        // Executable, machine, version.
        [2, machine, 1, 0].map(u16::to_le_bytes).as_flattened(),
        // Entry point, offsets of segments and sections.
        [BASE + start, HEADER.into(), 0].map(u64::to_le_bytes).as_flattened(),
        // No flags, sizes, one segment, no sections.
        [0, 0, HEADER, SEGMENT, 1, 0, 0, 0].map(u16::to_le_bytes).as_flattened(),
        // The segment: loaded, readable and executable; offset, addresses, sizes, alignment.
        [1, 5].map(u32::to_le_bytes).as_flattened(),
        [0, BASE, BASE, size, size, 0x1_0000].map(u64::to_le_bytes).as_flattened(),
        code,
    ]
    .concat()
}

fn descriptor(kind: &str, blob: &[u8]) -> Value {
    json!({
        "mediaType": format!("application/vnd.oci.image.{kind}"),
        "digest": format!("sha256:{}", sha256(blob)),
        "size": blob.len(),
    })
}

fn sha256(bytes: &[u8]) -> String {
    digest(&SHA256, bytes).as_ref().iter().map(|byte| format!("{byte:02x}")).collect()
}

/// A tar archive of executable files that belong to root.
fn tar(files: &[(String, &[u8])]) -> Vec<u8> {
    const BLOCK: usize = 512;
    let mut archive = Vec::new();
    for (name, content) in files {
        let size = content.len();
        let header = |checksum: &str| {
            // Name, mode, owner, group, size, time, checksum, type.
            format!("{name:\0<100}0000755 0000000 0000000 {size:011o} 00000000000 {checksum:8}0")
        };
        let checksum: u32 = header("").bytes().map(u32::from).sum();
        for part in [header(&format!("{checksum:06o}")).as_bytes(), content] {
            archive.extend(part);
            archive.resize(archive.len().next_multiple_of(BLOCK), 0);
        }
    }
    archive.extend([0; 2 * BLOCK]);
    archive
}
