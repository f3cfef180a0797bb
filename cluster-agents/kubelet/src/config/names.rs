//! Name resolution inside a pod: its host name, `/etc/hosts` and `/etc/resolv.conf`.

use std::collections::BTreeSet;

use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_cri::v1::DnsConfig;

use crate::KubeletOptions;
use crate::spec::Spec;

const LABEL_MOST: usize = 63;
const KERNEL_NAME_MOST: usize = 64;
const SERVERS_MOST: usize = 3;
const SEARCHES_MOST: usize = 32;
const SEARCH_LINE_MOST: usize = 2048;

const LOCAL_HOSTS: &str = "127.0.0.1\tlocalhost\n\
    ::1\tlocalhost ip6-localhost ip6-loopback\n\
    fe00::0\tip6-localnet\n\
    fe00::0\tip6-mcastprefix\n\
    fe00::1\tip6-allnodes\n\
    fe00::2\tip6-allrouters\n";

/// The pod's short name, and its fully qualified one if it has a subdomain.
fn host_names<'a>(spec: &'a Spec, cluster_domain: &str) -> (&'a str, Option<String>) {
    let given = |name: &'a Option<String>| name.as_deref().filter(|name| !name.is_empty());
    let overridden = given(&spec.fields.hostname_override);
    let name = overridden.or(given(&spec.base().hostname)).unwrap_or(spec.pod.name());
    let short = name[..name.floor_char_boundary(LABEL_MOST)].trim_end_matches(['-', '.']);
    let subdomain = given(&spec.base().subdomain).filter(|_| overridden.is_none());
    let namespace = spec.pod.namespace();
    (
        short,
        subdomain.map(|subdomain| format!("{short}.{subdomain}.{namespace}.svc.{cluster_domain}")),
    )
}

/// Empty for a pod that shares the node's.
pub(super) fn kernel_host_name(spec: &Spec, cluster_domain: &str) -> Result<String, String> {
    let (short, full) = host_names(spec, cluster_domain);
    match full.filter(|_| spec.fields.set_hostname_as_fqdn) {
        _ if spec.has_host_network() => Ok(String::new()),
        Some(full) if full.len() > KERNEL_NAME_MOST => Err(format!(
            "failed to construct FQDN from pod hostname and cluster domain, FQDN {full} is too long \
             ({KERNEL_NAME_MOST} characters is the max, {} characters requested)",
            full.len()
        )),
        Some(full) => Ok(full),
        None => Ok(short.to_owned()),
    }
}

pub(super) fn hosts_file(
    spec: &Spec,
    cluster_domain: &str,
    ips: &[String],
    of_node: &str,
) -> String {
    let mut text = if spec.has_host_network() {
        format!("# Kubernetes-managed hosts file (host network).\n{of_node}")
    } else {
        let (short, full) = host_names(spec, cluster_domain);
        let names = full.map_or(short.to_owned(), |full| format!("{full}\t{short}"));
        let own: String = ips.iter().map(|ip| format!("{ip}\t{names}\n")).collect();
        format!("# Kubernetes-managed hosts file.\n{LOCAL_HOSTS}{own}")
    };
    let aliases = &spec.fields.host_aliases;
    if !aliases.is_empty() {
        text.push_str("\n# Entries added by HostAliases.\n");
        text.extend(
            aliases.iter().map(|one| format!("{}\t{}\n", one.ip, one.hostnames.join("\t"))),
        );
    }
    text
}

/// The reason and the message of an event.
type Warning = (&'static str, String);

/// `of_node` is the text of the node's `resolv.conf`.
pub(super) fn resolver(
    spec: &Spec,
    options: &KubeletOptions,
    of_node: &str,
) -> (DnsConfig, Vec<Warning>) {
    let (mut config, mut warnings) = (parse_resolv_conf(of_node), Vec::new());
    match spec.fields.dns_policy.as_str() {
        "None" => config = DnsConfig::default(),
        "Default" => {}
        "ClusterFirst" | "" if spec.has_host_network() => {}
        _ if options.cluster_dns.is_empty() => warnings.push((
            "MissingClusterDNS",
            format!(
                "pod: \"{spec}\". kubelet does not have ClusterDNS IP configured and cannot create \
                 Pod using \"ClusterFirst\" policy. Falling back to \"Default\" policy."
            ),
        )),
        _ => {
            let (namespace, domain) = (spec.pod.namespace(), &options.cluster_domain);
            config.servers = options.cluster_dns.iter().map(ToString::to_string).collect();
            config.options = vec!["ndots:5".to_owned()];
            if !domain.is_empty() {
                let own =
                    [format!("{namespace}.svc.{domain}"), format!("svc.{domain}"), domain.clone()];
                config.searches.splice(..0, own);
            }
        }
    }
    let own = &spec.fields.dns_config;
    config.servers.extend_from_slice(&own.nameservers);
    config.searches.extend_from_slice(&own.searches);
    config.options.extend(own.options.iter().map(|option| match option.value.as_str() {
        "" => option.name.clone(),
        value => format!("{}:{value}", option.name),
    }));
    // With an empty configuration the runtime would fall back on the node's file.
    if config == DnsConfig::default() {
        (config.servers, config.searches) = (vec!["127.0.0.1".to_owned()], vec![".".to_owned()]);
    }
    remove_duplicates(&mut config);
    warnings.extend(fit_limits(&mut config).into_iter().map(|text| ("DNSConfigForming", text)));
    (config, warnings)
}

fn parse_resolv_conf(text: &str) -> DnsConfig {
    let mut config = DnsConfig::default();
    for line in text.lines() {
        let mut words = line.split_whitespace();
        match words.next() {
            Some("nameserver") => config.servers.extend(words.next().map(str::to_owned)),
            Some("options") => config.options.extend(words.map(str::to_owned)),
            Some("search") => {
                let domains = words.map(|domain| domain.trim_end_matches('.').to_owned());
                config.searches = domains.filter(|domain| !domain.is_empty()).collect();
            }
            _ => {}
        }
    }
    config
}

/// Of servers and domains the first mention counts, of options the last.
fn remove_duplicates(config: &mut DnsConfig) {
    for list in [&mut config.servers, &mut config.searches] {
        let mut seen = BTreeSet::new();
        list.retain(|item| seen.insert(item.clone()));
    }
    let mut seen = BTreeSet::new();
    config.options.reverse();
    config.options.retain(|option| seen.insert(option.split(':').next().map(str::to_owned)));
    config.options.reverse();
}

fn fit_limits(config: &mut DnsConfig) -> Vec<String> {
    let mut warnings = Vec::new();
    if config.servers.len() > SERVERS_MOST {
        config.servers.truncate(SERVERS_MOST);
        warnings.push(format!(
            "Nameserver limits were exceeded, some nameservers have been omitted, the applied \
             nameserver line is: {}",
            config.servers.join(" ")
        ));
    }
    let wanted = config.searches.len();
    config.searches.truncate(SEARCHES_MOST);
    while config.searches.join(" ").len() > SEARCH_LINE_MOST {
        config.searches.pop();
    }
    if config.searches.len() < wanted {
        warnings.push(format!(
            "Search Line limits were exceeded, some search paths have been omitted, the applied \
             search line is: {}",
            config.searches.join(" ")
        ));
    }
    warnings
}
