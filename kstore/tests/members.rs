//! Members come, go and are replaced, each a process of its own; and those that do not belong are told so.

#![allow(clippy::unwrap_used, reason = "what a test needs is there or the test has failed")]
#![allow(clippy::disallowed_methods, reason = "disks are lost behind the member's back")]

#[path = "support/mod.rs"]
mod support;

use std::fs;

use support::{Member, Scratch, Setup, free_address, offline, text, unusual};

/// So that nobody waits until all members have been well for five seconds.
const AT_ONCE: &str = "--strict-reconfig-check=false";

const EXISTING: &str = "--initial-cluster-state=existing";

/// The id of the member of this name.
#[track_caller]
fn id_of(asked: &Member, name: &str) -> String {
    let members = asked.says(&["member", "list"]);
    let line = members.lines().find(|line| line.split(", ").nth(2) == Some(name));
    line.unwrap_or_else(|| panic!("{members}")).split(", ").next().unwrap().to_owned()
}

/// Announces a member, and returns how it is started.
#[track_caller]
fn announce(asked: &Member, setups: &[Setup], joining: Setup) -> Setup {
    let url = format!("http://{}", joining.peer);
    let said = asked.says(&["member", "add", &joining.name, "--peer-urls", &url]);
    assert!(said.contains("ETCD_INITIAL_CLUSTER_STATE=\"existing\""), "{said}");
    let others = setups.iter().filter(|setup| setup.name != joining.name).cloned();
    let cluster = Setup::cluster_of(&others.chain([joining.clone()]).collect::<Vec<_>>());
    Setup { cluster: Some(cluster), flags: vec![EXISTING.to_owned()], ..joining }
}

#[test]
fn a_dead_member_is_replaced_by_three_commands() {
    let scratch = Scratch::new("replaced");
    let mut setups = Setup::three(&scratch);
    setups.iter_mut().for_each(|setup| setup.flags = vec![AT_ONCE.to_owned()]);
    let mut members = Setup::start_all(&setups);
    assert_eq!(members[0].says(&["put", "key", "value"]), "OK\n");
    let dead = id_of(&members[0], "m3");
    drop(members.pop());
    fs::remove_dir_all(&setups[2].data_dir).unwrap();

    let said = members[0].says(&["member", "remove", &dead]);
    assert!(said.contains(&format!("{dead} removed from cluster ")), "{said}");
    let replacement = announce(&members[0], &setups, setups[2].clone());
    let third = replacement.start();

    assert_ne!(id_of(&third, "m3"), dead);
    assert_eq!(third.says(&["get", "key"]), "key\nvalue\n");
    drop(third);

    // A disk that comes back empty has forgotten what its member acknowledged.
    let kept = scratch.0.join("kept");
    fs::rename(&replacement.data_dir, &kept).unwrap();
    let ended = replacement.ends();
    let complaint = ended.lines.last().unwrap();
    let wanted = "has already been bootstrapped on another data directory";
    assert!(complaint.contains(wanted), "{complaint}");
    fs::remove_dir_all(&replacement.data_dir).unwrap();
    fs::rename(&kept, &replacement.data_dir).unwrap();
    let third = replacement.start();

    // It votes: the two that are left make a quorum.
    drop(members.remove(0));
    while !third.run(&["put", "key", "newer"]).status.success() {}
    assert_eq!(members[0].says(&["get", "key"]), "key\nnewer\n");
}

#[test]
fn an_emptied_member_does_not_wait_for_first_members_that_were_replaced() {
    let scratch = Scratch::new("emptied-last");
    let mut setups = Setup::three(&scratch);
    setups.iter_mut().for_each(|setup| setup.flags = vec![AT_ONCE.to_owned()]);
    let mut members = Setup::start_all(&setups);
    let dead = id_of(&members[0], "m3");
    drop(members.pop());
    fs::remove_dir_all(&setups[2].data_dir).unwrap();
    members[0].says(&["member", "remove", &dead]);
    let _replacement = announce(&members[0], &setups, setups[2].clone()).start();

    // Only the replacement is there to answer, and it is greeted by its predecessor's id.
    drop(members);
    fs::remove_dir_all(&setups[0].data_dir).unwrap();
    let ended = setups[0].ends();
    assert!(ended.lines.last().unwrap().contains("has already been bootstrapped"), "{ended:?}");
}

#[test]
fn a_member_that_was_removed_ends_with_one_line_and_does_not_come_back() {
    let scratch = Scratch::new("removed");
    let mut setups = Setup::three(&scratch);
    setups.iter_mut().for_each(|setup| setup.flags = vec![AT_ONCE.to_owned()]);
    let mut members = Setup::start_all(&setups);
    let id = id_of(&members[0], "m2");
    members[0].says(&["member", "remove", &id]);
    let ended = members.remove(1).end();
    let wanted = "the member has been permanently removed from the cluster";
    assert!(ended.lines.last().unwrap().ends_with(wanted), "{ended:?}");
    let ended = setups[1].ends();
    assert!(ended.lines.last().unwrap().ends_with(wanted), "{ended:?}");
    // Whoever leads hands over before it goes.
    let id = id_of(&members[0], "m1");
    members[1].says(&["member", "remove", &id]);
    assert!(members.remove(0).end().lines.last().unwrap().ends_with(wanted));
    assert_eq!(members[0].says(&["put", "key", "value"]), "OK\n");
    assert_eq!(members[0].says(&["member", "list"]).lines().count(), 1);
}

#[test]
fn a_backup_is_restored_to_a_cluster_of_three_or_to_none() {
    let scratch = Scratch::new("restored-three");
    let file = scratch.path("image");
    let member = Setup::alone(scratch.0.join("old")).start();
    member.says(&["put", "key", "value"]);
    member.says(&["snapshot", "save", &file]);
    drop(member);

    // As etcd's users do it: the cluster is named when its data are restored, and not again.
    let mut setups = Setup::three(&scratch);
    let cluster = Setup::cluster_of(&setups);
    for setup in &mut setups {
        let data_dir = setup.data_dir.to_str().unwrap();
        let name = format!("--name={}", setup.name);
        let cluster = format!("--initial-cluster={cluster}");
        let restore = ["snapshot", "restore", &file, "--data-dir", data_dir, &name, &cluster];
        text(&offline(&restore));
        setup.cluster = Some(String::new());
    }
    let members = Setup::start_all(&setups);
    assert_eq!(members[2].says(&["member", "list"]).lines().count(), 3);
    assert_eq!(members[1].says(&["get", "key"]), "key\nvalue\n");
    drop(members);

    let scratch = Scratch::new("restored-one");
    let setups = Setup::three(&scratch);
    let data_dir = setups[0].data_dir.to_str().unwrap();
    text(&offline(&["snapshot", "restore", &file, "--data-dir", data_dir]));
    let _others: Vec<Member> = setups[1..].iter().map(Setup::launch).collect();
    let ended = setups[0].ends();
    let complaint = ended.lines.last().unwrap();
    assert!(complaint.contains("begin all with one backup or all without"), "{complaint}");
}

#[test]
fn a_member_that_is_to_move_serves_where_it_is_until_it_does() {
    let scratch = Scratch::new("moves");
    let setups = Setup::three(&scratch);
    let mut members = Setup::start_all(&setups);
    let mut moved = Setup { peer: free_address(), ..setups[0].clone() };
    let others = setups[1..].iter().cloned();
    moved.cluster = Some(Setup::cluster_of(&others.chain([moved.clone()]).collect::<Vec<_>>()));
    let id = id_of(&members[0], "m1");
    let url = format!("http://{}", moved.peer);
    members[1].says(&["member", "update", &id, "--peer-urls", &url]);
    for member in &members {
        assert_eq!(member.says(&["put", "key", "value"]), "OK\n");
    }
    members.remove(0).stop();
    assert_eq!(moved.start().says(&["get", "key"]), "key\nvalue\n");
}

#[test]
fn a_directory_that_was_started_with_the_wrong_state_is_not_lost() {
    let scratch = Scratch::new("state");
    let right = Setup::alone(scratch.0.join("data"));
    let wrong = Setup { flags: vec![EXISTING.to_owned()], ..right.clone() };
    let wanted = "--initial-cluster names no member of the running cluster but this one";
    assert_eq!(wrong.ends().complaint(), wanted);
    assert_eq!(right.start().says(&["put", "key", "value"]), "OK\n");
}

#[test]
fn a_member_alone_becomes_a_quorum_while_it_serves() {
    let scratch = Scratch::new("grows");
    let first = Setup { name: "m1".to_owned(), ..Setup::alone(scratch.0.join("m1")) };
    let second = Setup { name: "m2".to_owned(), ..Setup::alone(scratch.0.join("m2")) };
    let asked = first.start();
    let stranger = Setup {
        cluster: Some(Setup::cluster_of(&[first.clone(), second.clone()])),
        flags: vec![EXISTING.to_owned()],
        ..second.clone()
    };
    let wanted = format!(
        "no member of the cluster has the peer URLs http://{}: add it with \"member add\" first",
        second.peer
    );
    assert_eq!(stranger.ends().complaint(), wanted);

    let second = announce(&asked, std::slice::from_ref(&first), second);
    // It is no part of the quorum before it has started.
    assert_eq!(asked.says(&["put", "key", "value"]), "OK\n");
    let member = second.start();
    assert_eq!(member.says(&["get", "key"]), "key\nvalue\n");
}

#[test]
fn a_member_with_damaged_data_takes_the_store_of_another_one_and_goes_on() {
    let scratch = Scratch::new("repaired");
    let setups = Setup::three(&scratch);
    let mut members = Setup::start_all(&setups);
    let key = |number: usize| format!("{}/{number:05}", "k".repeat(200));
    let write_all = |member: &Member, value: &str| {
        for first in (0..2000).step_by(100) {
            let puts = (first..first + 100).map(|n| format!("put {} {value}\n", key(n)));
            member.transacts(&format!("\n{}\n\n", puts.collect::<String>()));
        }
    };
    write_all(&members[0], "before");
    members.pop().unwrap().stop();
    let pages = setups[2].data_dir.join("store-000001/pages-000001");
    let mut bytes = fs::read(&pages).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(&pages, bytes).unwrap();

    let mut third = setups[2].start();
    write_all(&members[0], "after");
    assert!(third.wait_for("the store was replaced by another member's"), "{third:?}");
    for number in (0..2000).step_by(50) {
        assert_eq!(third.says(&["get", &key(number), "--print-value-only"]), "after\n");
    }
    assert_eq!(third.says(&["put", "key", "value"]), "OK\n");
    third.stop();
    let found = text(&offline(&["verify", setups[2].data_dir.to_str().unwrap()]));
    assert!(found.ends_with("\nsound\n"), "{found}");
}

#[test]
fn a_member_that_has_lost_its_log_does_not_vote_again() {
    let scratch = Scratch::new("no-log");
    let setups = Setup::three(&scratch);
    let mut members = Setup::start_all(&setups);
    members.pop().unwrap().stop();
    fs::remove_dir_all(setups[2].data_dir.join("wal")).unwrap();
    fs::remove_dir_all(setups[2].data_dir.join("store-000001")).unwrap();
    let complaint = setups[2].ends();
    assert!(complaint.complaint().contains("must not vote without it"), "{complaint:?}");
}

#[test]
fn a_member_of_another_cluster_ends_and_does_no_harm() {
    let scratch = Scratch::new("stranger");
    let mut setups = Setup::three(&scratch);
    setups[2].token = "another".to_owned();
    let mut right: Vec<Member> = setups[..2].iter().map(Setup::launch).collect();
    for member in &mut right {
        assert!(member.wait_for("waiting for the other first members to start"), "{member:?}");
    }
    let ended = setups[2].ends();
    assert_eq!(ended.code, Some(1));
    let wanted = "kstore server: this member belongs to another cluster than its peers: cluster id \
                  mismatch: got ";
    assert!(ended.lines.last().unwrap().starts_with(wanted), "{ended:?}");
    // Before that it has warned once of each peer.
    assert!(unusual(&ended.lines).len() <= 3, "{ended:?}");
    // Started as what it is, it is the one that they wait for.
    fs::remove_dir_all(&setups[2].data_dir).unwrap();
    setups[2].token = setups[0].token.clone();
    let third = setups[2].start();
    assert_eq!(third.says(&["put", "key", "value"]), "OK\n");
    for member in &mut right {
        assert!(member.wait_for("ready to serve client requests"), "{member:?}");
        assert_eq!(member.says(&["get", "key"]), "key\nvalue\n");
    }
}

#[test]
fn a_member_whose_disk_comes_back_empty_is_refused_and_no_write_is_lost() {
    let scratch = Scratch::new("emptied");
    let setups = Setup::three(&scratch);
    let mut members = Setup::start_all(&setups);
    let (third, second, first) = (members.pop(), members.pop(), members.pop());
    drop(third);
    let first = first.unwrap();
    // One that was on its way to a leader that has just gone is told that nobody knows what became of it.
    while !first.run(&["put", "key", "value"]).status.success() {}
    drop((first, second));

    // The volume of the second one is not mounted, and the third one was away.
    let kept = scratch.0.join("kept");
    fs::rename(&setups[1].data_dir, &kept).unwrap();
    let mut third = setups[2].launch();
    let ended = setups[1].ends();
    let complaint = ended.lines.last().unwrap();
    assert!(complaint.contains("has already been bootstrapped"), "{ended:?}");
    assert!(third.is_alive());

    fs::remove_dir_all(&setups[1].data_dir).unwrap();
    fs::rename(&kept, &setups[1].data_dir).unwrap();
    let second = setups[1].start();
    assert_eq!(second.says(&["get", "key"]), "key\nvalue\n");
    assert!(third.wait_for("ready to serve client requests"), "{third:?}");
    assert_eq!(third.says(&["get", "key"]), "key\nvalue\n");
}

#[test]
fn what_is_left_of_a_lost_quorum_goes_on_alone_and_grows_again() {
    let scratch = Scratch::new("forced");
    let setups = Setup::three(&scratch);
    let mut members = Setup::start_all(&setups);
    for number in 0..20 {
        members[0].says(&["put", &format!("key/{number}"), "value"]);
    }
    drop(members.drain(..));

    let forced = Setup { flags: vec!["--force-new-cluster".to_owned()], ..setups[1].clone() };
    for _ in 0..2 {
        // The second time it is alone already, and the flag has no effect.
        let member = forced.start();
        let found = member.says(&["get", "key/", "--prefix", "--keys-only"]);
        assert_eq!(found.lines().filter(|line| !line.is_empty()).count(), 20);
        assert_eq!(member.says(&["member", "list"]).lines().count(), 1);
        member.stop();
    }
    let member = setups[1].start();
    let put = member.says(&["put", "key", "new", "-w", "json"]);
    assert!(put.contains("\"revision\":10000000"), "{put}");
    fs::remove_dir_all(&setups[0].data_dir).unwrap();
    let first = announce(&member, &setups[1..2], setups[0].clone()).start();
    assert_eq!(first.says(&["get", "key"]), "key\nnew\n");
    // The log does not tell of those, for the cluster began with them.
    assert_eq!(first.says(&["get", "key/7", "--print-value-only"]), "value\n");
    // One of before belongs to another cluster now.
    let wanted = "belongs to another cluster than its peers";
    assert!(setups[2].ends().lines.last().unwrap().contains(wanted));
}
