//! Usage of CPU and memory, and how the API prints it.

use jiff::{SignedDuration, Timestamp};
use kstore_objects::schema::quantity::{Format, Quantity, canonical};
use serde_json::{Value, json};

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Usage {
    pub nanocores: i64,
    pub bytes: i64,
}

/// The mean CPU usage in the `window` before `time`, and the memory at `time`.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Measurement {
    pub time: Timestamp,
    pub window: SignedDuration,
    pub usage: Usage,
}

impl Usage {
    pub(crate) fn add(&mut self, other: Self) {
        self.nanocores = self.nanocores.saturating_add(other.nanocores);
        self.bytes = self.bytes.saturating_add(other.bytes);
    }

    /// Without a window, an autoscaler can use it as soon as a pod is ready.
    pub(crate) fn at(self, time: Timestamp) -> Measurement {
        Measurement { time, window: SignedDuration::ZERO, usage: self }
    }

    pub(crate) fn to_json(self) -> Value {
        let cpu = format!("{}n", self.nanocores);
        json!({
            "cpu": canonical(&cpu).unwrap_or(cpu),
            "memory": Quantity::new(self.bytes, Format::BinarySi).to_string(),
        })
    }
}
