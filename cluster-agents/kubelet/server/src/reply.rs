//! Responses. The kubelet's errors are plain text, which API servers quote.

use std::fmt::Display;

use http::header::{CONNECTION, CONTENT_TYPE};
use http::{HeaderValue, Response, StatusCode};
use http_body_util::BodyExt as _;
use kstore_streams::Body;

pub(crate) const TEXT: &str = "text/plain; charset=utf-8";
pub(crate) const JSON: &str = "application/json";
pub(crate) const PROMETHEUS: &str = "text/plain; version=0.0.4; charset=utf-8";

pub(crate) type Reply = Result<Response<Body>, Refusal>;

/// Why a request is not served.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Refusal {
    pub(crate) code: StatusCode,
    pub(crate) text: String,
}

impl Refusal {
    pub(crate) fn new(code: StatusCode, text: impl Display) -> Self {
        Self { code, text: text.to_string() }
    }

    pub(crate) fn bad_request(text: impl Display) -> Self {
        Self::new(StatusCode::BAD_REQUEST, text)
    }

    pub(crate) fn not_found(text: impl Display) -> Self {
        Self::new(StatusCode::NOT_FOUND, text)
    }

    pub(crate) fn no_such_path() -> Self {
        Self::not_found("404 page not found\n")
    }

    pub(crate) fn internal(text: impl Display) -> Self {
        Self::new(StatusCode::INTERNAL_SERVER_ERROR, text)
    }

    /// The response ends its connection, so that strangers keep none.
    pub(crate) fn into_response(self) -> Response<Body> {
        let mut response = whole(TEXT, self.text);
        *response.status_mut() = self.code;
        response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        response
    }
}

pub(crate) fn whole(content_type: &'static str, text: String) -> Response<Body> {
    streamed(content_type, Body::new(text.map_err(|never| match never {})))
}

pub(crate) fn streamed(content_type: &'static str, body: Body) -> Response<Body> {
    let mut response = Response::new(body);
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    response
}
