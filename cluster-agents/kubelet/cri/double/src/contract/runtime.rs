//! The runtime itself, its images and its sandboxes.

use kstore_cri::Code;
use kstore_cri::v1::PodSandboxState::{SandboxNotready, SandboxReady};

use super::*;

#[tokio::test]
async fn the_runtime_tells_its_version_and_that_it_is_ready() {
    check(async |pod| {
        assert_eq!(pod.runtime.version().await?.runtime_api_version, "v1");
        let conditions = pod.runtime.status().await?.status.unwrap().conditions;
        for name in ["RuntimeReady", "NetworkReady"] {
            assert!(conditions.iter().any(|it| it.r#type == name && it.status), "{name}");
        }
        pod.runtime.cgroup_driver().await?;
        pod.runtime.image_fs_info().await?;
        pod.runtime.update_pod_cidr("10.244.0.0/24").await?;
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn an_image_is_found_by_tag_digest_and_id_until_it_is_removed() {
    check(async |pod| {
        let image = pod.runtime.image_status(&pod.image).await?.unwrap();
        assert!(image.size > 0 && image.repo_tags.contains(&pod.image));
        assert!(pod.runtime.list_images().await?.iter().any(|it| it.id == image.id));
        for name in [&image.id, &image.repo_digests[0]] {
            assert_eq!(pod.runtime.image_status(name).await?.unwrap().id, image.id);
        }
        pod.runtime.remove_image(&image.id).await?;
        pod.runtime.remove_image(&image.id).await?;
        assert_eq!(pod.runtime.image_status(&pod.image).await?, None);
        assert!(pod.create("app", shell("true")).await.is_err());
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn the_pull_of_an_unknown_image_is_not_found() {
    check(async |pod| {
        let unknown = spec(&pod.image.replace("busybox", "unknown"));
        assert!(pod.runtime.pull_image(unknown, None, None).await.unwrap_err().is_not_found());
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn a_sandbox_has_an_address_and_keeps_its_metadata() {
    check(async |pod| {
        let status = pod.runtime.pod_sandbox_status(&pod.id).await?;
        assert!(status.created_at > 0);
        assert_eq!(status.annotations, pod.config.annotations);
        status.network.unwrap().ip.parse::<std::net::IpAddr>().unwrap();
        assert_eq!(pod.sandboxes(Some(SandboxReady)).await[0].metadata, pod.config.metadata);
        assert_eq!(pod.sandboxes(Some(SandboxNotready)).await, []);
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn a_sandbox_on_the_hosts_network_has_no_address() {
    check(async |pod| {
        let mut config = pod.next_attempt();
        let security =
            config.linux.get_or_insert_default().security_context.get_or_insert_default();
        security.namespace_options.get_or_insert_default().set_network(v1::NamespaceMode::Node);
        let id = pod.runtime.run_pod_sandbox(config, "").await?;
        let status = pod.runtime.pod_sandbox_status(&id).await?;
        assert_eq!(status.network.unwrap().ip, "");
        let options = status.linux.and_then(|linux| linux.namespaces?.options).unwrap();
        assert_eq!(options.network(), v1::NamespaceMode::Node);
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn an_unknown_handler_is_refused() {
    check(async |pod| {
        let error = pod.runtime.run_pod_sandbox(pod.next_attempt(), "odd").await.unwrap_err();
        assert!(error.message.contains(r#"no runtime for "odd" is configured"#), "{error}");
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn names_stay_taken_in_a_pod_after_its_sandbox_has_stopped() {
    check(async |pod| {
        pod.start("app", "sleep 1000").await?;
        pod.runtime.stop_pod_sandbox(&pod.id).await?;
        assert!(pod.runtime.run_pod_sandbox(pod.config.clone(), "").await.is_err());
        let next = pod.runtime.run_pod_sandbox(pod.next_attempt(), "").await?;
        let create = |config| pod.runtime.create_container(&next, config, pod.next_attempt());
        let mut config = pod.container("app", shell("true"));
        assert!(create(config.clone()).await.is_err());
        config.metadata.as_mut().unwrap().attempt += 1;
        create(config).await?;
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn stopping_a_sandbox_kills_its_containers_and_releases_its_address() {
    check(async |pod| {
        let id = pod.start("app", "sleep 1000").await?;
        pod.runtime.stop_pod_sandbox(&pod.id).await?;
        pod.runtime.stop_pod_sandbox(&pod.id).await?;
        assert_eq!(pod.state(&id).await, "137 Error");
        assert_eq!(pod.runtime.pod_sandbox_status(&pod.id).await?.network.unwrap().ip, "");
        eventually("NOTREADY", async || pod.sandboxes(Some(SandboxNotready)).await.len() == 1)
            .await;
        assert!(pod.start("late", "true").await.is_err());
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn what_was_removed_is_not_found_and_can_be_stopped_and_removed_again() {
    check(async |pod| {
        let id = pod.start("app", "sleep 1000").await?;
        pod.runtime.remove_pod_sandbox(&pod.id).await?;
        assert!(pod.runtime.pod_sandbox_status(&pod.id).await.unwrap_err().is_not_found());
        assert!(pod.runtime.container_status(&id).await.unwrap_err().is_not_found());
        pod.runtime.stop_container(&id, SECOND).await?;
        pod.runtime.remove_container(&id).await?;
        pod.runtime.stop_pod_sandbox(&pod.id).await?;
        pod.runtime.remove_pod_sandbox(&pod.id).await?;
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn a_socket_that_is_not_there_is_unavailable() {
    let error = Runtime::connect("unix:///no/such/socket").unwrap().version().await.unwrap_err();
    assert_eq!(error.code, Code::Unavailable);
    assert!(error.message.contains("/no/such/socket"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_call_that_hangs_is_given_up() {
    let double = Double::new(Timestamp::UNIX_EPOCH);
    double.delay("*", 1000 * SECOND);
    assert_eq!(double.runtime().version().await.unwrap_err().code, Code::DeadlineExceeded);
}
