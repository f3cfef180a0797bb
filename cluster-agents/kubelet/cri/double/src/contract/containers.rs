//! The life of containers, their logs, commands in them, and their resources.

use futures_util::TryStreamExt as _;
use kstore_cri::Code;

use super::*;

#[tokio::test]
async fn a_container_runs_once_and_reports_how_it_ended() {
    check(async |pod| {
        let id = pod.create("bad", shell("sleep 1; exit 3")).await?;
        assert_eq!(pod.state(&id).await, "CONTAINER_CREATED");
        pod.runtime.start_container(&id).await?;
        pod.reaches(&id, "3 Error").await;
        let status = pod.runtime.container_status(&id).await?;
        assert!(status.created_at < status.started_at && status.started_at < status.finished_at);
        assert_eq!(status.annotations, pod.config.annotations);
        assert!(status.image_ref.contains("@sha256:"));
        assert!(pod.runtime.start_container(&id).await.is_err());
        pod.reaches(&pod.start("good", "true").await?, "0 Completed").await;
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn a_missing_program_fails_the_start() {
    check(async |pod| {
        let id = pod.create("app", vec!["nothing".into()]).await?;
        let error = pod.runtime.start_container(&id).await.unwrap_err();
        assert!(error.message.contains("executable file not found"), "{error}");
        assert_eq!(pod.state(&id).await, "128 StartError");
        assert_eq!(pod.runtime.container_status(&id).await?.started_at, 0);
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn a_stop_sends_sigterm_and_sigkill_after_the_grace_period() {
    check(async |pod| {
        let polite = "trap 'exit 7' TERM; echo up; sleep 1000 & wait";
        let cases = [
            ("polite", polite, 1000, "7 Error"),
            ("rushed", polite, 0, "137 Error"),
            ("deaf", "echo up; sleep 1000", 1, "137 Error"),
        ];
        for (name, script, grace, end) in cases {
            let id = pod.start(name, script).await?;
            pod.first_log_line(name).await;
            pod.runtime.stop_container(&id, grace * SECOND).await?;
            assert_eq!(pod.state(&id).await, end, "{name}");
        }
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn lists_are_filtered_by_state_sandbox_and_labels() {
    check(async |pod| {
        pod.create("idle", shell("true")).await?;
        let id = pod.start("app", "sleep 1000").await?;
        let mut filter =
            v1::ContainerFilter { pod_sandbox_id: pod.id.clone(), ..Default::default() };
        assert_eq!(pod.runtime.list_containers(filter.clone()).await?.len(), 2);
        filter.state.get_or_insert_default().set_state(v1::ContainerState::ContainerRunning);
        let running = pod.runtime.list_containers(filter.clone()).await?;
        assert_eq!((running.len(), &running[0].id), (1, &id));
        assert!(pod.runtime.image_status(&running[0].image_ref).await?.is_some());
        filter.label_selector = labels::of_pod("another");
        assert_eq!(pod.runtime.list_containers(filter).await?, []);
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn a_log_has_times_and_streams_and_can_be_rotated_while_the_container_runs() {
    check(async |pod| {
        let id = pod.start("app", "echo one two; sleep 1000").await?;
        let line = pod.first_log_line("app").await;
        line.strip_suffix(" stdout F one two").unwrap().parse::<Timestamp>().unwrap();
        let path = pod.runtime.container_status(&id).await?.log_path;
        std::fs::rename(&path, pod.logs.join("rotated")).unwrap();
        pod.runtime.reopen_container_log(&id).await?;
        pod.runtime.stop_container(&id, Duration::ZERO).await?;
        assert!(pod.runtime.reopen_container_log(&id).await.is_err());
        pod.runtime.remove_container(&id).await?;
        assert_eq!(std::fs::read_to_string(&path).unwrap(), "");
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn a_command_gives_its_output_and_exit_code_and_shares_the_containers_files() {
    check(async |pod| {
        let id = pod.start("app", "sleep 1000").await?;
        let exec = |script| pod.runtime.exec_sync(&id, shell(script), None);
        let done = exec("touch /up; echo hello; exit 4").await?;
        assert_eq!((done.stdout, done.exit_code), (b"hello\n".to_vec(), 4));
        assert_eq!(exec("test -e /up").await?.exit_code, 0);
        assert_eq!(exec("rm /up; test -e /up").await?.exit_code, 1);
        assert_eq!(exec("nothing").await?.exit_code, 127);
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn a_command_that_is_late_or_missing_or_has_no_container_is_an_error() {
    check(async |pod| {
        let id = pod.start("app", "sleep 1000").await?;
        let code = async |command, timeout| {
            pod.runtime.exec_sync(&id, command, timeout).await.unwrap_err().code
        };
        assert_eq!(code(shell("sleep 1000"), Some(SECOND)).await, Code::DeadlineExceeded);
        assert_eq!(code(vec!["nothing".into()], None).await, Code::Unknown);
        pod.runtime.stop_container(&id, Duration::ZERO).await?;
        assert_eq!(code(shell("true"), None).await, Code::Unknown);
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn a_container_above_its_memory_limit_is_killed() {
    check(async |pod| {
        pod.reaches(&pod.start("app", "sleep 1; tail /dev/zero").await?, "137 OOMKilled").await;
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn limits_change_in_place_and_usage_is_reported() {
    check(async |pod| {
        let id = pod.start("app", "sleep 1000").await?;
        let wanted = v1::LinuxContainerResources {
            cpu_period: 100_000,
            cpu_quota: 50_000,
            cpu_shares: 512,
            memory_limit_in_bytes: 24 << 20,
            ..Default::default()
        };
        pod.runtime.update_container_resources(&id, wanted).await?;
        let now = pod.runtime.container_status(&id).await?.resources.unwrap().linux.unwrap();
        assert_eq!(
            (now.cpu_quota, now.cpu_shares, now.memory_limit_in_bytes),
            (50_000, 512, 24 << 20)
        );
        let filter = v1::ContainerStatsFilter { id, ..Default::default() };
        let stats = pod.runtime.list_container_stats(filter).await?.remove(0);
        assert!(stats.cpu.unwrap().usage_core_nano_seconds.is_some());
        assert!(stats.memory.unwrap().usage_bytes.unwrap().value > 0);
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn an_exit_is_announced_with_its_pod_unless_the_runtime_has_no_events() {
    check(async |pod| {
        let stopped = v1::ContainerEventType::ContainerStoppedEvent;
        let id = pod.create("app", shell("sleep 1")).await?;
        let mut exits = pod.runtime.container_events().try_filter(|event| {
            std::future::ready(event.container_id == id && event.container_event_type() == stopped)
        });
        let (event, started) = tokio::join!(exits.try_next(), pod.runtime.start_container(&id));
        started?;
        match event {
            Ok(event) => assert_eq!(event.unwrap().pod_sandbox_status.unwrap().id, pod.id),
            Err(error) => assert_eq!(error.code, Code::Unimplemented),
        }
        Ok(())
    })
    .await;
}
