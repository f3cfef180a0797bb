//! A row of words and signs as a tree.
//!
//! ```text
//!   expression   or [? or : expression]      or   and (|| and)*      and   relation (&& relation)*
//!   relation     sum ((== | in | …) sum)*    sum  product ((+ | -) product)*   product  unary ((* | / | %) unary)*
//!   unary        (!* | -*) member            member   primary (.name | .name(…) | [expression])*
//! ```

use crate::ast::{Call, DEPTH, Entry, Expr, Given, Item, Kind, Literal};
use crate::faults::Fault;
use crate::lexer::{self, Placed, Token};
use crate::shape::RESERVED;
use crate::unescape::Of;
use crate::{macros, unescape};

/// The most characters that an expression may have.
const LENGTH: usize = 100_000;

/// How many brackets may stand in each other: reading them takes a stack.
const NESTED: usize = 100;

const RELATIONS: [(&str, &str); 7] = [
    ("<", "_<_"),
    ("<=", "_<=_"),
    (">=", "_>=_"),
    (">", "_>_"),
    ("==", "_==_"),
    ("!=", "_!=_"),
    ("in", "@in"),
];
const SUMS: [(&str, &str); 2] = [("+", "_+_"), ("-", "_-_")];
const PRODUCTS: [(&str, &str); 3] = [("*", "_*_"), ("/", "_/_"), ("%", "_%_")];

pub(crate) type Parsed<T> = Result<T, Fault>;

/// Which macros exist.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Dialect {
    #[default]
    Base,
    /// Also `cel.bind`, which only device selectors have.
    WithBindings,
}

/// Reads an expression; the number is that of all its parts.
pub(crate) fn parse(source: &[char], dialect: Dialect) -> Result<(Expr, usize), Vec<Fault>> {
    if source.len() > LENGTH {
        let length = source.len();
        let text =
            format!("expression code point size exceeds limit: size: {length}, limit {LENGTH}");
        return Err(vec![Fault { at: 0, text }]);
    }
    let (tokens, mut faults) = lexer::read(source);
    match whole(tokens, dialect) {
        Ok(read) if faults.is_empty() => Ok(read),
        other => {
            faults.extend(other.err());
            Err(faults)
        }
    }
}

fn whole(tokens: Vec<Placed>, dialect: Dialect) -> Parsed<(Expr, usize)> {
    let mut parser = Parser { dialect, tokens, at: 0, depth: 0, parts: 0 };
    let read = parser.expression()?;
    match parser.token() {
        Token::End => Ok((read, parser.parts)),
        other => {
            let other = other.shown();
            let is_last = matches!(parser.tokens.get(parser.at + 1), Some((Token::End, _)));
            let what = if is_last { "extraneous" } else { "mismatched" };
            Err(parser.fault(format!("Syntax error: {what} input '{other}' expecting <EOF>")))
        }
    }
}

/// Makes the parts of a tree.
pub(crate) struct Parser {
    pub(crate) dialect: Dialect,
    tokens: Vec<Placed>,
    at: usize,
    depth: usize,
    parts: usize,
}

impl Parser {
    pub(crate) fn node(&mut self, at: usize, kind: Kind) -> Expr {
        self.parts += 1;
        let mut made = Expr { id: self.parts - 1, at, depth: 0, kind };
        made.depth = made.parts().iter().map(|part| part.depth + 1).max().unwrap_or(0);
        made
    }

    /// How many parts there are so far.
    pub(crate) fn parts(&self) -> usize {
        self.parts
    }

    pub(crate) fn call(&mut self, at: usize, function: &str, args: Vec<Expr>) -> Expr {
        let call = Call { function: function.to_owned(), target: None, args };
        self.node(at, Kind::Call(call))
    }

    fn token(&self) -> &Token {
        &self.tokens[self.at.min(self.tokens.len() - 1)].0
    }

    /// Where the next token begins.
    fn place(&self) -> usize {
        self.tokens[self.at.min(self.tokens.len() - 1)].1
    }

    fn fault(&self, text: String) -> Fault {
        Fault { at: self.place(), text }
    }

    fn is_next(&self, sign: &str) -> bool {
        matches!(self.token(), Token::Sign(own) if *own == sign)
    }

    /// Goes over a sign if it comes next; says where it was.
    fn take(&mut self, sign: &str) -> Option<usize> {
        let place = self.place();
        self.is_next(sign).then(|| self.at += 1).map(|()| place)
    }

    fn given(&mut self) -> Given {
        if self.take("?").is_some() { Given::Optional } else { Given::Always }
    }

    fn expect(&mut self, sign: &str) -> Parsed<usize> {
        let missing = || {
            let found = self.token().shown();
            self.fault(match self.token() {
                Token::End => format!("Syntax error: missing '{sign}' at '{found}'"),
                _ => format!("Syntax error: mismatched input '{found}' expecting '{sign}'"),
            })
        };
        let missing = if self.is_next(sign) { None } else { Some(missing()) };
        missing.map_or_else(|| Ok(self.take(sign).unwrap_or_default()), Err)
    }

    /// What `read` reads one step deeper. Whoever nests deeper than anybody reads is refused.
    fn deeper<T>(&mut self, read: impl FnOnce(&mut Self) -> Parsed<T>) -> Parsed<T> {
        self.depth += 1;
        if self.depth > NESTED {
            return Err(self.fault(format!("expression recursion limit exceeded: {NESTED}")));
        }
        let read = read(self);
        self.depth -= 1;
        read
    }

    pub(crate) fn expression(&mut self) -> Parsed<Expr> {
        self.deeper(|own| {
            let condition = own.logic(0)?;
            let Some(at) = own.take("?") else { return Ok(condition) };
            let yes = own.logic(0)?;
            own.expect(":")?;
            let no = own.expression()?;
            let made = own.call(at, "_?_:_", vec![condition, yes, no]);
            own.bounded(made)
        })
    }

    /// `||` and, below it, `&&`. Many of them make a flat tree.
    fn logic(&mut self, level: usize) -> Parsed<Expr> {
        const LEVELS: [(&str, &str); 2] = [("||", "_||_"), ("&&", "_&&_")];
        let Some((sign, function)) = LEVELS.get(level) else { return self.relation() };
        let mut terms = vec![self.logic(level + 1)?];
        let mut places = Vec::new();
        while let Some(at) = self.take(sign) {
            places.push(at);
            terms.push(self.logic(level + 1)?);
        }
        Ok(self.balanced(function, terms, &places))
    }

    fn balanced(&mut self, function: &str, mut terms: Vec<Expr>, places: &[usize]) -> Expr {
        if terms.len() == 1 {
            return terms.remove(0);
        }
        let middle = places.len() / 2;
        let right = terms.split_off(middle + 1);
        let left = self.balanced(function, terms, &places[..middle]);
        let right = self.balanced(function, right, &places[middle + 1..]);
        self.call(places[middle], function, vec![left, right])
    }

    fn relation(&mut self) -> Parsed<Expr> {
        self.row(&RELATIONS, |own| own.row(&SUMS, |own| own.row(&PRODUCTS, Self::unary)))
    }

    /// Operators of one rank, from left to right.
    fn row(
        &mut self,
        operators: &[(&str, &str)],
        read: impl Fn(&mut Self) -> Parsed<Expr>,
    ) -> Parsed<Expr> {
        let mut left = read(self)?;
        loop {
            let found = operators.iter().find(|(sign, _)| self.is_next(sign));
            let Some((sign, function)) = found else { return Ok(left) };
            let at = self.expect(sign)?;
            let right = read(self)?;
            left = self.call(at, function, vec![left, right]);
            left = self.bounded(left)?;
        }
    }

    /// A tree that is not too deep.
    fn bounded(&self, made: Expr) -> Parsed<Expr> {
        if made.depth > DEPTH {
            return Err(self.fault("max recursion depth exceeded".to_owned()));
        }
        Ok(made)
    }

    fn unary(&mut self) -> Parsed<Expr> {
        for (sign, function) in [("!", "!_"), ("-", "-_")] {
            let is_number =
                matches!(self.tokens.get(self.at + 1), Some((Token::Int(_) | Token::Double(_), _)));
            if !self.is_next(sign) || (sign == "-" && is_number) {
                continue;
            }
            let first = self.place();
            let mut count = 0;
            while self.take(sign).is_some() {
                count += 1;
            }
            let member = self.member()?;
            return Ok(if count % 2 == 0 {
                member
            } else {
                self.call(first, function, vec![member])
            });
        }
        self.member()
    }

    fn member(&mut self) -> Parsed<Expr> {
        let mut read = self.primary()?;
        loop {
            let at = self.place();
            if self.take(".").is_some() {
                read = self.behind_dot(read, at)?;
            } else if self.take("[").is_some() {
                let function = if self.take("?").is_some() { "_[?_]" } else { "_[_]" };
                let index = self.expression()?;
                self.expect("]")?;
                read = self.call(at, function, vec![read, index]);
            } else {
                return Ok(read);
            }
            read = self.bounded(read)?;
        }
    }

    fn behind_dot(&mut self, of: Expr, at: usize) -> Parsed<Expr> {
        if matches!(self.token(), Token::End | Token::Text(_) | Token::Bytes(_) | Token::Int(_)) {
            let found = if *self.token() == Token::End { "" } else { self.token().shown() };
            let text = format!("Syntax error: no viable alternative at input '.{found}'");
            return Err(self.fault(text));
        }
        let is_optional = self.take("?").is_some();
        let name_at = self.place();
        let name = self.name()?;
        if is_optional {
            let name = self.node(name_at, Kind::Literal(Literal::Text(name)));
            return Ok(self.call(at, "_?._", vec![of, name]));
        }
        let at_bracket = self.place();
        if self.take("(").is_none() {
            return Ok(self.node(at, Kind::Select { of: of.into(), field: name, is_test: false }));
        }
        let args = self.list(")", Self::expression)?;
        macros::call(self, at_bracket, name, Some(of), args)
    }

    fn name(&mut self) -> Parsed<String> {
        let name = match self.token() {
            Token::Name(name) => name.clone(),
            Token::Quoted(name) => {
                return Err(self.fault(format!("unsupported syntax: '{}'", &name[..1])));
            }
            other => {
                let other = other.shown();
                let text = format!("Syntax error: mismatched input '{other}' expecting IDENTIFIER");
                return Err(self.fault(text));
            }
        };
        self.at += 1;
        Ok(name)
    }

    /// What stands between commas until a bracket closes; a last comma may stand alone in literals.
    fn list<T>(&mut self, close: &str, read: impl Fn(&mut Self) -> Parsed<T>) -> Parsed<Vec<T>> {
        let mut all = Vec::new();
        if self.take(close).is_some() {
            return Ok(all);
        }
        loop {
            all.push(read(self)?);
            if self.take(",").is_none() {
                self.expect(close)?;
                return Ok(all);
            }
            if close != ")" && self.take(close).is_some() {
                return Ok(all);
            }
        }
    }

    fn primary(&mut self) -> Parsed<Expr> {
        let at = self.place();
        if self.take("(").is_some() {
            let inside = self.expression()?;
            self.expect(")")?;
            return Ok(inside);
        }
        if self.take("[").is_some() {
            let items = self.list("]", |own| {
                let given = own.given();
                Ok(Item { value: own.expression()?, given })
            })?;
            return Ok(self.node(at, Kind::List(items)));
        }
        if self.take("{").is_some() {
            let entries = self.list("}", |own| {
                let given = own.given();
                let key = own.expression()?;
                own.expect(":")?;
                Ok(Entry { key, value: own.expression()?, given })
            })?;
            return Ok(self.node(at, Kind::Map(entries)));
        }
        let dot = if self.take(".").is_some() { "." } else { "" };
        match self.token().clone() {
            Token::Name(name) => self.named(format!("{dot}{name}"), &name, at),
            token => {
                let literal = self.literal(&token)?;
                Ok(self.node(at, Kind::Literal(literal)))
            }
        }
    }

    fn named(&mut self, name: String, word: &str, begin: usize) -> Parsed<Expr> {
        let at = self.place();
        if RESERVED.contains(&word) {
            return Err(Fault { at: begin, text: format!("reserved identifier: {word}") });
        }
        self.at += 1;
        let at_bracket = self.place();
        if self.take("(").is_some() {
            let args = self.list(")", Self::expression)?;
            return macros::call(self, at_bracket, name, None, args);
        }
        if self.is_struct_next() {
            return self.struct_literal(name);
        }
        Ok(self.node(at, Kind::Name(name)))
    }

    /// Whether the rest of a qualified name and a `{` come next.
    fn is_struct_next(&self) -> bool {
        let mut rest = self.tokens.get(self.at..).unwrap_or_default();
        while let [(Token::Sign("."), _), (Token::Name(_), _), behind @ ..] = rest {
            rest = behind;
        }
        matches!(rest, [(Token::Sign("{"), _), ..])
    }

    fn struct_literal(&mut self, mut name: String) -> Parsed<Expr> {
        while self.take(".").is_some() {
            name.extend([".", &self.name()?]);
        }
        let at = self.expect("{")?;
        let fields = self.list("}", |own| {
            let given = own.given();
            let field = Kind::Literal(Literal::Text(own.name()?));
            let colon = own.expect(":")?;
            Ok(Entry { key: own.node(colon, field), value: own.expression()?, given })
        })?;
        let name = name.trim_start_matches('.').to_owned();
        Ok(self.node(at, Kind::Object { name, fields }))
    }

    fn literal(&mut self, token: &Token) -> Parsed<Literal> {
        const STARTS: &str = "{'[', '{', '(', '.', '-', '!', 'true', 'false', 'null', NUM_FLOAT, \
                              NUM_INT, NUM_UINT, STRING, BYTES, IDENTIFIER}";
        let begin = self.place();
        let wrong = |what: &str| Fault { at: begin, text: format!("invalid {what} literal") };
        let minus = if self.take("-").is_some() { "-" } else { "" };
        let token = if minus.is_empty() { token.clone() } else { self.token().clone() };
        let text = |quoted: &str, of| {
            unescape::read(quoted, of).map_err(|text| Fault { at: begin, text: text.to_owned() })
        };
        let literal = match &token {
            Token::Int(digits) => {
                let (digits, base) = based(digits);
                let read = i64::from_str_radix(&format!("{minus}{digits}"), base);
                Literal::Int(read.map_err(|_| wrong("int"))?)
            }
            Token::Double(digits) => {
                let read: Result<f64, _> = format!("{minus}{digits}").parse();
                Literal::Double(
                    read.ok().filter(|it| it.is_finite()).ok_or_else(|| wrong("double"))?,
                )
            }
            Token::Uint(digits) => {
                let (digits, base) = based(&digits[..digits.len() - 1]);
                Literal::Uint(u64::from_str_radix(digits, base).map_err(|_| wrong("uint"))?)
            }
            Token::Text(quoted) => {
                Literal::Text(String::from_utf8_lossy(&text(quoted, Of::Text)?).into_owned())
            }
            Token::Bytes(quoted) => Literal::Bytes(text(&quoted[1..], Of::Bytes)?),
            Token::Sign("true") => Literal::Bool(true),
            Token::Sign("false") => Literal::Bool(false),
            Token::Sign("null") => Literal::Null,
            other => {
                let other = other.shown();
                let text = format!("Syntax error: mismatched input '{other}' expecting {STARTS}");
                return Err(self.fault(text));
            }
        };
        self.at += 1;
        Ok(literal)
    }
}

fn based(digits: &str) -> (&str, u32) {
    digits.strip_prefix("0x").map_or((digits, 10), |digits| (digits, 16))
}
