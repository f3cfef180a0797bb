//! Routes between the nodes of one machine: in the kernel's main table, or only in memory for nodes without a network.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::process::Command;

use kstore_agent_machinery::rest::Failure;
use kstore_agent_machinery::world::kinds::Watched;
use kstore_kubernetes_types::cidr::{self, Cidr};
use kstore_kubernetes_types::core::Node;
use tokio::sync::Mutex;

use crate::provider::{Call, NextHop, Route, Routes, node_addresses};

#[derive(Debug, Default)]
pub(super) struct InMemory(Mutex<BTreeMap<Cidr, Route>>);

impl Routes for InMemory {
    fn list(&self) -> Call<'_, Vec<Route>> {
        Box::pin(async { Ok(self.0.lock().await.values().cloned().collect()) })
    }

    fn create<'a>(&'a self, destination: Cidr, node: &'a Node) -> Call<'a, ()> {
        Box::pin(async move {
            let route = Route { destination, next_hop: NextHop::Node(node.name().to_owned()) };
            if *self.0.lock().await.entry(destination).or_insert(route.clone()) == route {
                Ok(())
            } else {
                Err(Failure::other("it is routed to another node"))
            }
        })
    }

    fn delete<'a>(&'a self, route: &'a Route) -> Call<'a, ()> {
        Box::pin(async move {
            self.0.lock().await.remove(&route.destination);
            Ok(())
        })
    }
}

/// The routing protocol number that marks our routes. Others are never listed, replaced or deleted.
const PROTOCOL: &str = "107";

#[derive(Debug)]
pub(super) struct Kernel;

impl Routes for Kernel {
    fn list(&self) -> Call<'_, Vec<Route>> {
        Box::pin(async {
            let table = ip("-4 route show").await? + &ip("-6 route show").await?;
            Ok(table.lines().filter_map(parse).collect())
        })
    }

    fn create<'a>(&'a self, destination: Cidr, node: &'a Node) -> Call<'a, ()> {
        Box::pin(async move {
            let gateway = gateway(node, cidr::family(destination.first()))?;
            ip(&format!("route add {destination} via {gateway}")).await.map(drop)
        })
    }

    fn delete<'a>(&'a self, route: &'a Route) -> Call<'a, ()> {
        Box::pin(async move { ip(&format!("route del {}", route.destination)).await.map(drop) })
    }
}

fn gateway(node: &Node, family: &str) -> Result<IpAddr, Failure> {
    let internal = node_addresses(node).iter().filter(|address| address.type_ == "InternalIP");
    let found = internal
        .filter_map(|address| address.address.parse().ok())
        .find(|ip| cidr::family(*ip) == family);
    found.ok_or_else(|| Failure::other(format!("the node has no internal {family} address")))
}

/// Reads a line such as `10.244.1.0/24 via 192.168.0.2 dev br0`.
fn parse(line: &str) -> Option<Route> {
    let mut words = line.split_whitespace();
    let first = words.next()?;
    let destination = first.parse().ok().or_else(|| first.parse().ok().map(Cidr::host))?;
    let gateway = words.skip_while(|word| *word != "via").nth(1).and_then(|word| word.parse().ok());
    Some(Route { destination, next_hop: gateway.map_or(NextHop::Blackhole, NextHop::Address) })
}

/// Runs `ip` on our routes. Arguments are made from parsed addresses, never from the text of an object.
async fn ip(arguments: &str) -> Result<String, Failure> {
    let mut command = Command::new("ip");
    command.args(arguments.split(' ')).args(["proto", PROTOCOL]);
    let ran =
        tokio::task::spawn_blocking(move || command.output()).await.map_err(Failure::other)?;
    let why = match ran {
        Ok(output) if output.status.success() => {
            return String::from_utf8(output.stdout).map_err(Failure::other);
        }
        Ok(output) => String::from_utf8_lossy(&output.stderr).trim().to_owned(),
        Err(error) => error.to_string(),
    };
    Err(Failure::other(format!("ip {arguments}: {why}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_route_to_one_host_is_listed_without_a_prefix() {
        let route = parse("fd00::1 via fd01::2 dev br0 metric 1024 pref medium").unwrap();
        assert_eq!(route.destination.to_string(), "fd00::1/128");
        assert_eq!(route.next_hop, NextHop::Address("fd01::2".parse().unwrap()));
    }
}
