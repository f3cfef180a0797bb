//! Names of images: `[registry/]repository[:tag][@digest]`.

const INVALID: &str = "invalid reference format";
const NAME_BYTES_MOST: usize = 255;
const TAG_BYTES_MOST: usize = 128;

#[derive(Debug)]
pub(super) struct Reference<'a> {
    /// Host and port; `None` for the runtime's default registry.
    pub(super) registry: Option<&'a str>,
    pub(super) repository: &'a str,
    /// The whole name, with the tag `latest` if it had neither tag nor digest.
    pub(super) full: String,
}

impl<'a> Reference<'a> {
    pub(super) fn parse(image: &'a str) -> Result<Self, String> {
        let (tagged, digest) =
            image.split_once('@').map_or((image, None), |(name, digest)| (name, Some(digest)));
        let (registry, rest) = match tagged.split_once('/') {
            Some((first, rest)) if first.contains(['.', ':']) || first == "localhost" => {
                (Some(first), rest)
            }
            _ => (None, tagged),
        };
        let (repository, tag) =
            rest.split_once(':').map_or((rest, None), |(name, tag)| (name, Some(tag)));
        if repository.contains(|letter: char| letter.is_ascii_uppercase()) {
            return Err(format!("{INVALID}: repository name ({repository}) must be lowercase"));
        }
        let is_valid = registry
            .is_none_or(|registry| consists_of(registry, ".-:[]", NAME_BYTES_MOST))
            && consists_of(repository, "._-/", NAME_BYTES_MOST)
            && repository.split('/').all(is_path_element)
            && tag.is_none_or(|tag| {
                consists_of(tag, "._-", TAG_BYTES_MOST) && !tag.starts_with(['.', '-'])
            })
            && digest.is_none_or(is_digest);
        let full =
            if tag.or(digest).is_some() { image.to_owned() } else { format!("{image}:latest") };
        if is_valid { Ok(Self { registry, repository, full }) } else { Err(INVALID.to_owned()) }
    }
}

/// Whether a text is one to `most` letters, digits and `marks`.
fn consists_of(text: &str, marks: &str, most: usize) -> bool {
    (1..=most).contains(&text.len())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || marks.contains(c))
}

/// Words joined by a dot, one or two underscores, or any number of dashes.
fn is_path_element(element: &str) -> bool {
    let is_word = |c: char| c.is_ascii_alphanumeric();
    let is_joint =
        |joint: &str| matches!(joint, "." | "_" | "__") || joint.chars().all(|c| c == '-');
    element.starts_with(is_word)
        && element.ends_with(is_word)
        && element.split(is_word).all(is_joint)
}

fn is_digest(digest: &str) -> bool {
    digest.split_once(':').is_some_and(|(algorithm, hex)| {
        matches!((algorithm, hex.len()), ("sha256", 64) | ("sha384", 96) | ("sha512", 128))
            && hex.chars().all(|c| matches!(c, '0'..='9' | 'a'..='f'))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_without_tag_or_digest_is_the_latest() {
        let full = |image| Reference::parse(image).unwrap().full;
        let pinned = format!("app@sha256:{}", "0".repeat(64));
        assert_eq!(full("r.test:5000/a__b/c--d"), "r.test:5000/a__b/c--d:latest");
        assert_eq!(full("app:V1.2"), "app:V1.2");
        assert_eq!(full(&pinned), pinned);
    }

    #[test]
    fn malformed_names_are_refused() {
        for image in
            ["", "App", "a b", "a//b", "a..b", "a:", "a:-1", "a@sha256:0", "http://a/b", "-a"]
        {
            assert!(Reference::parse(image).is_err(), "{image}");
        }
    }
}
