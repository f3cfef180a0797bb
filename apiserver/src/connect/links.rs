//! Rewrites a backend's redirects and the links in its HTML, so that they lead through the proxy.
//!
//! A page is rewritten while it passes, one tag at a time.

use std::mem::take;

use axum::body::{Body, Bytes};
use axum::response::Response;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use http::header::{CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_RANGE, CONTENT_TYPE, LOCATION};

/// Attributes whose values are URLs.
const URL_ATTRIBUTES: [&str; 15] = [
    "action",
    "background",
    "cite",
    "classid",
    "codebase",
    "data",
    "formaction",
    "href",
    "icon",
    "longdesc",
    "manifest",
    "poster",
    "profile",
    "src",
    "usemap",
];

/// A longer tag passes as it is.
const TAG_BYTES: usize = 8 << 10;

/// How much is rewritten at a time: a page of nothing but links grows fortyfold.
const PIECE_BYTES: usize = 2 << 10;

/// Where a backend is served.
pub(super) struct Links {
    /// The path of its root.
    pub(super) prefix: String,
    /// The hosts by which it may refer to itself: its own address, and the `Host` that it was sent.
    pub(super) hosts: [String; 2],
}

impl Links {
    pub(super) fn rewrite_response(self, mut response: Response) -> Response {
        let headers = response.headers_mut();
        if let Some(location) = headers.get(LOCATION) {
            let rewritten =
                location.to_str().ok().and_then(|url| self.rewrite_url(url)?.parse().ok());
            if let Some(rewritten) = rewritten {
                headers.insert(LOCATION, rewritten);
            }
            return response;
        }
        let is_html =
            headers.get(CONTENT_TYPE).is_some_and(|it| it.as_bytes().starts_with(b"text/html"));
        if !is_html || headers.contains_key(CONTENT_ENCODING) || headers.contains_key(CONTENT_RANGE)
        {
            return response;
        }
        headers.remove(CONTENT_LENGTH);
        let mut page = Page::new(self);
        response.map(|body| {
            let pieces = body
                .into_data_stream()
                .map_ok(|chunk| stream::iter(pieces(chunk).map(Ok::<_, axum::Error>)));
            let chunks = pieces.try_flatten().map(Some).chain(stream::iter([None]));
            Body::from_stream(chunks.map(move |chunk| match chunk {
                Some(chunk) => chunk.map(|bytes| page.rewrite(&bytes)),
                None => Ok(take(&mut page.tag)),
            }))
        })
    }

    /// `None` for a URL that stays: a relative one, or one of another host.
    fn rewrite_url(&self, url: &str) -> Option<String> {
        let path =
            match ["//", "http://", "https://"].iter().find_map(|start| url.strip_prefix(start)) {
                Some(rest) => self.hosts.iter().find_map(|host| rest.strip_prefix(host))?,
                None => url,
            };
        let prefix = if path.starts_with(&self.prefix) { "" } else { &self.prefix };
        path.starts_with('/').then(|| format!("{prefix}{path}"))
    }

    fn rewrite_tag(&self, mut rest: &str) -> String {
        let mut tag = String::new();
        while let Some((before, after)) = rest.split_once('=') {
            let (quote, after) = after.split_at(after.starts_with(['"', '\'']).into());
            let end = if quote.is_empty() {
                after.find([' ', '\t', '\n', '>'])
            } else {
                after.find(quote)
            };
            let value;
            (value, rest) = after.split_at(end.unwrap_or(after.len()));
            let name = before.split_whitespace().next_back().unwrap_or_default();
            let is_url = URL_ATTRIBUTES.iter().any(|known| known.eq_ignore_ascii_case(name));
            let url = if is_url { self.rewrite_url(value) } else { None };
            tag.extend([before, "=", quote, url.as_deref().unwrap_or(value)]);
        }
        tag + rest
    }
}

fn pieces(mut chunk: Bytes) -> impl Iterator<Item = Bytes> {
    std::iter::from_fn(move || {
        (!chunk.is_empty()).then(|| chunk.split_to(chunk.len().min(PIECE_BYTES)))
    })
}

/// An HTML page on its way.
struct Page {
    links: Links,
    /// What has been held back since the last `<`.
    tag: Vec<u8>,
    in_script: bool,
}

impl Page {
    fn new(links: Links) -> Self {
        Self { links, tag: Vec::new(), in_script: false }
    }

    fn rewrite(&mut self, bytes: &[u8]) -> Vec<u8> {
        let mut out = Vec::with_capacity(bytes.len());
        for &byte in bytes {
            if byte == b'<' || self.tag.len() == TAG_BYTES {
                out.append(&mut self.tag);
            }
            if byte != b'<' && self.tag.is_empty() {
                out.push(byte);
                continue;
            }
            self.tag.push(byte);
            if byte == b'>' {
                out.extend(self.finish_tag());
            }
        }
        out
    }

    fn finish_tag(&mut self) -> Vec<u8> {
        let tag = take(&mut self.tag);
        let begins =
            |start: &[u8]| tag.get(..start.len()).is_some_and(|it| it.eq_ignore_ascii_case(start));
        if self.in_script {
            self.in_script = !begins(b"</script");
            return tag;
        }
        self.in_script = begins(b"<script");
        match std::str::from_utf8(&tag) {
            Ok(text) => self.links.rewrite_tag(text).into_bytes(),
            Err(_) => tag,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rewritten(html: &str) -> String {
        let hosts = ["10.0.0.1:80", "api"].map(str::to_owned);
        let mut page = Page::new(Links { prefix: "/p".to_owned(), hosts });
        let out: Vec<u8> = html.as_bytes().chunks(3).flat_map(|it| page.rewrite(it)).collect();
        String::from_utf8([out, page.tag].concat()).unwrap()
    }

    #[test]
    fn links_to_the_backend_lead_through_the_proxy() {
        assert_eq!(
            rewritten(r#"<a id="/x" href="/y?a=b">é</a>"#),
            r#"<a id="/x" href="/p/y?a=b">é</a>"#
        );
        assert_eq!(rewritten("1 < 2 <IMG SRC=/i>"), "1 < 2 <IMG SRC=/p/i>");
        assert_eq!(rewritten("<a href='http://10.0.0.1:80/'>"), "<a href='/p/'>");
    }

    #[test]
    fn everything_else_stays() {
        let long = format!("<a href=/{}>", "x".repeat(TAG_BYTES));
        let script = "<script>'<a href=/x>'</script>";
        for html in [
            "<a href=x>",
            "<a href=/p/x>",
            "<a href=//api.example/x>",
            "<a =é '=\">",
            "<a",
            script,
            &long,
        ] {
            assert_eq!(rewritten(html), html);
        }
    }
}
