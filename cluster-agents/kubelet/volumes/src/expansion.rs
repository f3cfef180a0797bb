//! References to variables, `$(NAME)`, in commands, environments and sub paths.

/// Variables that refer to each other can double in size with each step; a longer result is refused.
const BYTES_MOST: usize = 2 << 20;

/// Replaces each `$(NAME)` that `lookup` knows by its value, and `$$` by `$`.
pub fn expand(text: &str, lookup: &dyn Fn(&str) -> Option<String>) -> Result<String, String> {
    let mut expanded = String::new();
    // No reference begins behind the last bracket, so no search for one is in vain.
    let (mut rest, tail) = text.split_at(text.rfind(')').map_or(0, |at| at + 1));
    while let Some((before, after)) = rest.split_once('$') {
        expanded.push_str(before);
        if let Some((name, behind)) = after.strip_prefix('(').and_then(|open| open.split_once(')'))
        {
            expanded.push_str(&lookup(name).unwrap_or_else(|| format!("$({name})")));
            rest = behind;
        } else {
            expanded.push('$');
            rest = after.strip_prefix('$').unwrap_or(after);
        }
        if expanded.len() > BYTES_MOST {
            return Err(format!("the expansion of variables exceeds {BYTES_MOST} bytes"));
        }
    }
    Ok(expanded + rest + &tail.replace("$$", "$"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn known_references_are_replaced_once() {
        let lookup = |name: &str| (name == "A").then(|| "$(A)1".to_owned());
        for (text, expanded) in [
            ("x$(A)y$(B)", "x$(A)1y$(B)"),
            ("$$(A) $$$(A)", "$(A) $$(A)1"),
            ("$A $() $(B$(A))", "$A $() $(B$(A))"),
            ("$(A $$ é$", "$(A $ é$"),
        ] {
            assert_eq!(expand(text, &lookup).unwrap(), expanded);
        }
    }

    #[test]
    fn a_huge_result_is_refused() {
        assert!(expand(&"$(A)".repeat(9999), &|_| Some("x".repeat(9999))).is_err());
    }
}
