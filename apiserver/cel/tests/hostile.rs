//! Rules that are made to take forever, or all memory: each ends, and soon.

use kstore_cel::admission::{Environment, Evaluation, Inputs, POLICY_BUDGET, Purpose};
use kstore_cel::{Budget, Old, Outcome, Place, Rule, Shape, Wanted};
use serde_json::{Value, json};

const MOST: u64 = 1_000_000;

fn world() -> (Shape, Value) {
    let schema = json!({"type": "object", "properties": {
        "text": {"type": "string"}, "texts": {"type": "array", "items": {"type": "string"}},
        "any": {"type": "object", "additionalProperties": {"type": "string"}},
        "data": {"type": "string", "format": "byte"},
        "lists": {"type": "array", "items": {"type": "array", "items": {"type": "integer"}}},
    }});
    let any: serde_json::Map<String, Value> =
        (0..10_000).map(|number| (format!("k{number}"), json!("v"))).collect();
    let object = json!({"text": "ab".repeat(500_000), "texts": vec!["a"; 100_000], "any": any,
        "data": "YWJj".repeat(100_000), "lists": vec![[1]; 150_000]});
    (Shape::read(&schema, Place::Within).expect("it names a type"), object)
}

/// What a rule gives, or why it is none.
fn judged(rule: &str, (shape, object): &(Shape, Value)) -> String {
    match Rule::read(rule, shape, Old::Value, Wanted::Bool) {
        Err(fault) => fault,
        Ok(rule) => match rule.ask(object, None, shape, &mut Budget::new(MOST)) {
            (Outcome::Bool(answer), _) => answer.to_string(),
            (Outcome::Text(text) | Outcome::Failed(text), _) => text,
        },
    }
}

#[test]
fn deep_and_long_expressions_are_refused() {
    let world = world();
    let many = 20_000;
    for (begin, again, middle, end) in [
        ("", "(", "1", ")"),
        ("", "[", "1", "]"),
        ("", "{1:", "1", "}"),
        ("", "f(", "1", ")"),
        ("self", ".a", "", ""),
        ("self", "[0]", "", ""),
        ("1", "+1", "", ""),
        ("1", "<1", "", ""),
        ("", "true?true:", "true", ""),
        ("self.texts", ".map(x,x)", "", ""),
        ("", "has(", "self.a", ")"),
    ] {
        let rule = [begin, &again.repeat(many / 4), middle, &end.repeat(many / 4)].concat();
        let told = judged(&rule, &world);
        assert!(told.contains("recursion"), "{again}: {}", &told[..told.len().min(200)]);
    }
    assert!(judged(&"!".repeat(many), &world).starts_with("compilation failed"));
    let flat = ["true"; 10_000].join(" && ");
    assert_eq!(judged(&flat, &world), "true");
}

#[test]
fn what_grows_and_what_takes_long_is_cancelled() {
    const CANCELLED: &str = "operation cancelled: actual cost limit exceeded";
    let world = world();
    let doubled = |list: &str, step: &str| format!("{list}{}", step.repeat(40));
    for rule in [
        "self.texts.all(a, self.texts.all(b, a == b))".to_owned(),
        "self.texts.map(a, self.texts).size() > 0".to_owned(),
        "self.texts.map(a, self.texts + self.texts).all(l, l.isSorted())".to_owned(),
        "self.text.replace('', self.text).size() > 0".to_owned(),
        "self.texts.join(self.text).size() > 0".to_owned(),
        "self.texts.all(t, self.text.size() > 0)".to_owned(),
        "self.texts.all(t, self.texts.isSorted())".to_owned(),
        "self.texts.all(t, self.any == self.any)".to_owned(),
        "self.texts.all(t, self.texts == self.texts)".to_owned(),
        "self.texts.distinct().size() > 0 && self.any.map(k, k).distinct().size() > 0".to_owned(),
        "self.any.map(k, k).all(k, self.any.map(k, k).sort().size() > 0)".to_owned(),
        "lists.range(9223372036854775807).size() > 0".to_owned(),
        "self.texts.map(x, '%s%s'.format([self.text, self.text])).size() > 0".to_owned(),
        "self.texts.all(t, self.data != b'')".to_owned(),
        "self.texts.all(t, !self.text.matches(t + self.any.k1 + string(self.texts.size())) || t.matches(self.text))".to_owned(),
        doubled("['ab']", ".map(x, x + x)") + ".size() > 0",
        doubled("['ab']", ".map(x, '%s%s'.format([x, x]))") + ".size() > 0",
        doubled("[dyn(1)]", ".map(x, dyn([x, x]))") + ".flatten(50).size() > 0",
        doubled("[dyn(1)]", ".map(x, dyn([x, x]))") + ".indexOf(1) > 0",
        doubled("[dyn(1)]", ".map(x, dyn([x, x]))") + ".all(x, '%s'.format([x]) != '')",
        "self.texts.all(a, self.texts.exists(b, true))".to_owned(),
        "self.texts.map(a, {self.text: 1}).size() > 0".to_owned(),
        format!("self.texts.map(a, [a{}]).size() > 0", ",''".repeat(20_000)),
        format!("self.texts.all(a, {})", ["true"; 10_000].join("&&")),
        doubled("[['a']]", ".map(x, x + x)") + ".all(l, l.sort().size() > 0)",
    ] {
        assert_eq!(judged(&rule, &world), CANCELLED, "{rule}");
    }
}

#[test]
fn what_doubles_while_it_is_read_is_refused() {
    let world = world();
    let copied = format!("optional.of(1){}.hasValue()", ".optMap(a, a)".repeat(40));
    assert!(judged(&copied, &world).contains("more than 100000 parts"));
    let typed = format!("[1]{}.size() > 0", ".map(a, {a: a})".repeat(60));
    let _told = judged(&typed, &world);
    let signs = judged(&"#".repeat(90_000), &world);
    assert!(signs.len() < 10_000, "{}", signs.len());
    assert_eq!(judged("size(dyn(self.lists).sum()) >= 0", &world), "no such overload");
}

#[test]
fn no_bytes_make_the_reader_panic() {
    let world = world();
    let parts = [
        "self",
        ".",
        "texts",
        "text",
        "(",
        ")",
        "[",
        "]",
        "{",
        "}",
        "?",
        ":",
        "'",
        "\"",
        "\\",
        "x",
        "0",
        "1u",
        "1.5e",
        "-",
        "!",
        "&&",
        "||",
        "==",
        "in",
        ",",
        "all",
        "map",
        "has",
        "é",
        "\n",
        "`a`",
        "r'",
        "b\"",
        "'''",
        "null",
        "%s",
        "format",
        "//",
        "Object",
        "Object.a{",
    ];
    let mut state = 7_u64;
    let mut next = |below: usize| {
        state =
            state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(state >> 33).unwrap_or(0) % below
    };
    for _ in 0..20_000 {
        let length = 1 + next(12);
        let rule: String = (0..length).map(|_| parts[next(parts.len())]).collect();
        let _told = judged(&rule, &world);
        let _program = Environment::default().compile(&rule, Purpose::ApplyConfiguration);
    }
}

/// The result of a mutation that gives the last of a chain of variables. In `step`, `$` is the variable before.
fn chained(first: &str, step: &str, length: usize) -> String {
    let mut environment = Environment::default();
    environment.declare_variable("v0", first);
    for index in 1..=length {
        let text = step.replace('$', &format!("variables.v{}", index - 1));
        if let Some(error) = environment.declare_variable(&format!("v{index}"), &text).error() {
            return error.to_owned();
        }
    }
    let program = environment
        .compile(&format!("Object{{a: variables.v{length}}}"), Purpose::ApplyConfiguration);
    let object = json!({"text": "a".repeat(1_000_000)});
    let inputs = Inputs { object: object.as_object(), ..Inputs::default() };
    let result = Evaluation::new(&environment, inputs, POLICY_BUDGET).evaluate(&program);
    result.map_or_else(|error| error.to_string(), |value| value.to_string())
}

#[test]
fn a_variable_is_evaluated_once_however_often_it_is_read() {
    assert_eq!(chained("1", "$ + $", 60), json!({"a": 1_u64 << 60}).to_string());
}

#[test]
fn variables_neither_recurse_nor_grow_without_a_bound() {
    for (first, step, length, wanted) in [
        ("dyn(variables).v1", "$", 1, "no such key: v1"),
        ("dyn(variables).v0", "$", 1, "no such key: v0"),
        ("1", "$", 10_000, "max recursion depth exceeded"),
        ("1", "$", 160, r#"{"a":1}"#),
        ("1", "[[[[$]]]]", 60, "nested too deeply"),
        ("1", "[$, $]", 60, "too large"),
        ("object", "[$, $, $]", 3, "too large"),
        ("object.text", "$ + $", 10, "cost limit exceeded"),
        ("object[object.text]", "$", 5, "no such key: aaa"),
        ("true", "$ && (object.text + object.text + object.text) != ''", 30, "cost budget"),
    ] {
        let told = chained(first, step, length);
        assert!(told.len() < 5000 && told.contains(wanted), "{step}: {told:.300}");
    }
}
