//! Questions about objects that several agents ask.

pub mod adoption;
pub mod devices;
pub mod labels;
pub mod lookup;
pub mod nodes;
pub mod pods;
pub mod quantity;
pub mod share;
pub mod volumes;
