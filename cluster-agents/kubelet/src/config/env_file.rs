//! The files that `fileKeyRef` reads: comments, and `NAME='value'` where the value may span lines.

const BLANKS: [char; 2] = [' ', '\t'];

/// The value of a key, empty if there is none; `None` if the text is malformed before it is found.
pub(super) fn value<'a>(mut text: &'a str, key: &str) -> Option<&'a str> {
    let split_line = |text: &'a str| text.split_once('\n').unwrap_or((text, ""));
    let is_comment = |line: &str| line.trim_start().chars().next().is_none_or(|first| first == '#');
    while !text.is_empty() {
        let (line, below) = split_line(text);
        if is_comment(line) {
            text = below;
            continue;
        }
        let (name, assigned) = text.trim_start().split_once('=')?;
        if name.is_empty() || name.contains('\n') || name.ends_with(BLANKS) {
            return None;
        }
        let (value, below) = if assigned.starts_with(BLANKS) {
            ("", below)
        } else {
            let (value, behind) = assigned.strip_prefix('\'')?.split_once('\'')?;
            let (trailer, below) = split_line(behind);
            is_comment(trailer).then_some((value, below))?
        };
        if name == key {
            return Some(value);
        }
        text = below;
    }
    Some("")
}

#[cfg(test)]
mod tests {
    use super::value;

    #[test]
    fn values_are_quoted_and_may_span_lines() {
        let text = "# comment\n\n A='1' # one\nB='x\nC=y'\nD= ignored\nE=bare";
        assert_eq!(value(text, "A"), Some("1"));
        assert_eq!(value(text, "B"), Some("x\nC=y"));
        assert_eq!(value(text, "D"), Some(""));
        assert_eq!(value(text, "E"), None);
        assert_eq!(value("A='open", "A"), None);
    }
}
