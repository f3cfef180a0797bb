//! The environment variables that tell a container of services. Of each service only address and ports are kept.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use kstore_agent_machinery::watch::{Event, Watch};
use kstore_agent_machinery::world::kinds::{Key, Watched as _};
use kstore_kubernetes_types::core::Service;

use crate::context::Context;
use crate::spec::Spec;

/// How long a container waits for the first list of services.
const FIRST_LIST_MOST: Duration = Duration::from_secs(5);

pub(crate) type Links = BTreeMap<Key, Link>;

#[derive(Debug)]
pub(crate) struct Link {
    ip: IpAddr,
    ports: Box<[Port]>,
}

#[derive(Debug)]
struct Port {
    name: Option<String>,
    protocol: String,
    number: u16,
}

pub(crate) async fn follow(context: Arc<Context>) {
    let mut services = Watch::<Service>::start(&context.client, "", None);
    loop {
        let event = services.next().await;
        context.service_links.send_modify(|links| {
            let links = links.get_or_insert_default();
            match event {
                Event::Listed(all) => *links = all.iter().filter_map(|one| link(one)).collect(),
                Event::Applied(service) => {
                    links.remove(&service.key());
                    links.extend(link(&service));
                }
                Event::Deleted(service) => drop(links.remove(&service.key())),
            }
        });
    }
}

fn link(service: &Service) -> Option<(Key, Link)> {
    let spec = service.spec.as_ref()?;
    let ports = spec.ports.iter().flatten().map(|port| Port {
        name: port.name.clone(),
        protocol: port.protocol.as_deref().unwrap_or("TCP").to_lowercase(),
        number: u16::try_from(port.port).unwrap_or(0),
    });
    Some((
        service.key(),
        Link { ip: spec.cluster_ip.as_ref()?.parse().ok()?, ports: ports.collect() },
    ))
}

/// Static pods do not wait for the API server: they may be what runs it.
pub(super) async fn variables(
    context: &Context,
    spec: &Spec,
) -> Result<Vec<(String, String)>, String> {
    let mut known = context.service_links.subscribe();
    if !spec.is_static()
        && tokio::time::timeout(FIRST_LIST_MOST, known.wait_for(Option::is_some)).await.is_err()
    {
        return Err(
            "services have not yet been read at least once, cannot construct envvars".into()
        );
    }
    let Some(links) = &*known.borrow() else { return Ok(Vec::new()) };
    let (namespace, is_enabled) =
        (spec.pod.namespace(), spec.fields.enable_service_links != Some(false));
    let own = links
        .range(Key::new(namespace, "")..)
        .take_while(|(key, _)| is_enabled && key.namespace == namespace);
    let all = links.get_key_value(&Key::new("default", "kubernetes")).into_iter().chain(own);
    Ok(all.flat_map(|(key, link)| link.variables(&key.name)).collect())
}

impl Link {
    fn variables(&self, service: &str) -> Vec<(String, String)> {
        let mut all = Vec::new();
        let mut set = |suffix: &str, value: &dyn ToString| {
            all.push((
                format!("{service}_{suffix}").to_uppercase().replace('-', "_"),
                value.to_string(),
            ));
        };
        set("SERVICE_HOST", &self.ip);
        for (index, Port { name, protocol, number }) in self.ports.iter().enumerate() {
            let url = format!("{protocol}://{}", SocketAddr::new(self.ip, *number));
            if index == 0 {
                set("SERVICE_PORT", number);
                set("PORT", &url);
            }
            if let Some(name) = name {
                set(&format!("SERVICE_PORT_{name}"), number);
            }
            set(&format!("PORT_{number}_{protocol}"), &url);
            set(&format!("PORT_{number}_{protocol}_PROTO"), protocol);
            set(&format!("PORT_{number}_{protocol}_PORT"), number);
            set(&format!("PORT_{number}_{protocol}_ADDR"), &self.ip);
        }
        all
    }
}
