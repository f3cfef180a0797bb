//! `kstore man`: what `--help` says of each command, as pages of the manual.
//!
//! ```text
//!   overview ─────────────┐
//!   server, up, agents ───┼─► help of each ─► page ─► kstore.1, kstore-server.1, kstore-snapshot-save.1, ...
//!   the command line ─────┘
//! ```
//!
//! There is one text for each command, and it is the help: a page only says what is a heading in it, what a
//! paragraph, and what has to stay as it is.

use std::ffi::OsString;
use std::io;
use std::path::Path;
use std::process::ExitCode;

use kstore_host::os::OsDisk;
use kstore_host::{Disk, OpenMode, make_directory};

use crate::{client, cluster, complain, envtest, kubernetes, overview, print, server, version};

const HELP: &str = "\
usage: kstore man [DIR]

Writes a page of the manual for each command to DIR, or to the present directory.

example:
  kstore man /usr/local/share/man/man1
";

/// What is known of a command.
#[derive(Debug, Clone)]
pub(crate) struct Entry {
    /// The words that name it, without `kstore`.
    pub(crate) name: String,
    /// A line.
    pub(crate) about: String,
    pub(crate) help: String,
}

/// Writes all pages. `words` are the program's name and what stands behind the command.
pub(crate) fn run(words: &[OsString]) -> ExitCode {
    let directory = match words {
        [_] => Path::new("."),
        [_, help] if ["--help", "-h"].iter().any(|flag| help == flag) => return print(HELP),
        [_, directory] => Path::new(directory),
        _ => {
            complain("kstore man: it takes one directory");
            return ExitCode::from(128);
        }
    };
    let entries = entries();
    for entry in &entries {
        if let Err(error) = write(directory, entry) {
            complain(&format!("kstore man: {}: {error}", directory.display()));
            return ExitCode::FAILURE;
        }
    }
    let directory = directory.display();
    print(&format!("{} pages: man -l {directory}/kstore.1\n", entries.len()))
}

/// All commands.
fn entries() -> Vec<Entry> {
    let top = Entry {
        name: String::new(),
        about: "an etcd replacement and a Kubernetes API server".to_owned(),
        help: overview::text(),
    };
    let own = |name: &str, help: String| {
        let about = overview::about(name).unwrap_or_default().to_owned();
        Entry { name: name.to_owned(), about, help }
    };
    let mut entries =
        vec![top, own("man", HELP.to_owned()), own("envtest", envtest::HELP.to_owned())];
    entries.extend(server::helps().into_iter().map(|(name, help)| own(name, help)));
    entries.extend(kubernetes::helps().into_iter().map(|(name, help)| own(name, help)));
    entries.extend(cluster::entries());
    entries.extend(client::entries());
    entries
}

fn write(directory: &Path, entry: &Entry) -> io::Result<()> {
    make_directory(&OsDisk, directory)?;
    let path = directory.join(format!("{}.1", title(&entry.name)));
    match OsDisk.remove_file(&path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    OsDisk.open(&path, OpenMode::CreateNew)?.write_at(page(entry).as_bytes(), 0)
}

/// The name of a page: `kstore-snapshot-save`.
fn title(name: &str) -> String {
    let words = ["kstore"].into_iter().chain(name.split_whitespace());
    words.collect::<Vec<_>>().join("-")
}

/// The page in the language of `man`.
fn page(entry: &Entry) -> String {
    let title = title(&entry.name);
    let version = version::KSTORE;
    let (about, name) = (escaped(&entry.about), escaped(&title));
    let mut page = format!(
        ".TH {} 1 \"\" \"kstore {version}\" \"kstore\"\n.SH NAME\n{name} \\- {about}\n",
        title.to_uppercase()
    );
    let mut part = Part::Paragraph;
    let mut lines = entry.help.lines().peekable();
    while let Some(line) = lines.next() {
        let is_indented = line.starts_with(' ');
        if part == Part::AsItIs && !is_indented {
            page.push_str(".fi\n");
            part = Part::Paragraph;
        }
        if let Some(usage) = line.strip_prefix("usage: ") {
            page.push_str(&format!(".SH SYNOPSIS\n{}\n.SH DESCRIPTION\n", escaped(usage)));
        } else if line.is_empty() {
            page.push_str(".PP\n");
        } else if is_indented {
            if part == Part::Paragraph {
                page.push_str(".nf\n");
                part = Part::AsItIs;
            }
            page.push_str(&format!("{}\n", escaped(line)));
        } else if lines.peek().is_some_and(|next| next.starts_with(' ')) {
            page.push_str(&format!(".SS {}\n", escaped(line.trim_end_matches(':'))));
        } else {
            page.push_str(&format!("{}\n", escaped(line)));
        }
    }
    if part == Part::AsItIs {
        page.push_str(".fi\n");
    }
    if !entry.name.is_empty() {
        page.push_str(".SH SEE ALSO\n.BR kstore (1)\n");
    }
    page
}

/// How lines are set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Part {
    Paragraph,
    AsItIs,
}

/// A line that says to `man` what it says to people.
fn escaped(line: &str) -> String {
    let text = line.replace('\\', "\\e").replace('-', "\\-");
    if text.starts_with(['.', '\'']) { format!("\\&{text}") } else { text }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_keeps_paragraphs_flags_and_examples_apart() {
        let entry = Entry {
            name: "snapshot save".to_owned(),
            about: "saves a file".to_owned(),
            help: "usage: kstore snapshot save FILE\n\nOne\ntwo.\n\n  --flag\n\nexample:\n  .x\n"
                .to_owned(),
        };
        let page = page(&entry);
        let (head, rest) = page.split_once(".SH SYNOPSIS\n").unwrap();
        assert!(head.starts_with(".TH KSTORE-SNAPSHOT-SAVE 1 "), "{head}");
        assert!(head.ends_with("kstore\\-snapshot\\-save \\- saves a file\n"), "{head}");
        let wanted = "kstore snapshot save FILE\n.SH DESCRIPTION\n.PP\nOne\ntwo.\n.PP\n.nf\n  \\-\\-flag\n\
                      .fi\n.PP\n.SS example\n.nf\n  .x\n.fi\n.SH SEE ALSO\n.BR kstore (1)\n";
        assert_eq!(rest, wanted);
    }

    #[test]
    fn every_command_has_a_page() {
        let entries = entries();
        for name in overview::commands().filter(|name| *name != "help") {
            let entry = entries.iter().find(|entry| entry.name == name);
            assert!(entry.is_some_and(|entry| !entry.about.is_empty()), "{name}");
        }
        assert!(entries.iter().any(|entry| entry.name == "snapshot save"));
    }
}
