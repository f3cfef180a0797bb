#!/usr/bin/env bash
# Machines made of namespaces, on a switch that is a namespace too. LAB names the lab's folder.
#
#   lab.sh lacks                        prints what this host lacks for a lab, if anything
#   lab.sh up [MACHINE...]              the switch (192.0.2.1: registry on 5000, DNS) and machines n1 (192.0.2.11), n2 ...
#   lab.sh exec PLACE COMMAND...        runs the command on a machine or on `switch`
#   lab.sh start PLACE NAME COMMAND...  the same in the background, with its output in $LAB/PLACE/NAME.log
#   lab.sh signal PLACE NAME SIGNAL     signals what was started under that name
#   lab.sh power MACHINE on|off         off kills every process; /etc, /var/lib and /var/log stay
#   lab.sh link MACHINE up|down
#   lab.sh down                         ends everything; only the folder stays
#
# IMAGES names a folder made by images.py (default: busybox and pause, made now).
# Every process of a lab ends after LAB_SECONDS (default 3600), should nobody call `down`.
set -euo pipefail

self="$(realpath -- "${BASH_SOURCE[0]}")" here="${self%/*}"
[ $# -ge 1 ] || { sed -n '2,/^set /{/^set /d;s/^# \{0,1\}//p}' "$self" >&2; exit 2; }
LAB="$(realpath -m -- "${LAB:?the folder of the lab}")"
export LAB PATH="$PATH:/usr/sbin:/sbin"
cgroup="kstore-lab-$(cksum <<<"$LAB" | cut -d' ' -f1)"

await() { # await COMMAND...
  local deadline=$((SECONDS + 60))
  until "$@"; do
    [ $SECONDS -lt $deadline ] || { echo "lab: gave up waiting for: $*" >&2; return 1; }
    sleep 0.05
  done
}

lacks() {
  local program
  [ "$(id -u)" = 0 ] || { echo root; return; }
  for program in unshare nsenter ip nft iptables containerd runc busybox python3; do
    command -v "$program" >/dev/null || { echo "$program"; return; }
  done
  [ -x /usr/lib/cni/bridge ] || [ -x /opt/cni/bin/bridge ] || { echo "CNI plugins"; return; }
  mkdir -p "$LAB"/trial/{upper,scratch}
  unshare --mount --net --pid --cgroup --fork --mount-proc sh -ec "
    ip link add lan type bridge; ip link add n1 type veth peer name eth0
    nft 'add table ip t; add chain ip t c { type nat hook postrouting priority 0; masquerade; }'
    mount -t overlay trial -o 'lowerdir=/etc,upperdir=$LAB/trial/upper,workdir=$LAB/trial/scratch' /etc
    test -w '$(hierarchies | sed -n 1p)/cgroup.procs'" 2>/dev/null || echo "namespaces, bridges, nftables, overlayfs or cgroups"
  rm -rf "$LAB/trial"
}

# Cgroups. A machine sees $cgroup/MACHINE as its root, and its processes start in `system` below that.

hierarchies() { awk '$3 ~ /^cgroup2?$/ && $2 ~ "^/sys/fs/cgroup" { print $2 }' /proc/self/mounts; }

make_cgroups() { # make_cgroups MACHINE
  local top group file
  for top in $(hierarchies); do
    mkdir -p "$top/$cgroup/$1/system"
    for group in "$top/$cgroup"{,"/$1","/$1/system"}; do
      for file in cpuset.cpus cpuset.mems; do
        [ ! -e "$top/$file" ] || cat "$top/$file" >"$group/$file"
      done
    done
    [ ! -e "$top/cgroup.controllers" ] || sed 's/\</+/g' "$top/$cgroup/cgroup.controllers" >"$top/$cgroup/cgroup.subtree_control"
  done
}

join_cgroup() { local top; for top in $(hierarchies); do echo 0 >"$top/$1/cgroup.procs"; done; }

remove_cgroups() { # remove_cgroups PATH: fails while a process is in them
  local top
  for top in $(hierarchies); do
    [ -d "$top/$1" ] || continue
    # runc freezes a container to update it, and a frozen process does not die.
    find "$top/$1" -name freezer.state -exec sh -c 'for state; do echo THAWED >"$state"; done' - {} +
    find "$top/$1" -depth -type d -delete 2>/dev/null || local busy=yes
  done
  [ -z "${busy:-}" ]
}

# Places. Each is held by its process 1, and the machines' PID namespaces lie inside the switch's.

holder() { # holder PLACE: the id of its process 1, checked by its arguments, for ids are used again
  local pid
  read -r pid 2>/dev/null <"$LAB/$1/pid" && grep -qszxF "$LAB/$1" "/proc/$pid/cmdline" && echo "$pid"
}

boot() { # boot PLACE FUNCTION: runs the function as process 1 of new namespaces
  mkdir -p "$LAB/$1"
  rm -f "$LAB/$1/pid"
  setsid --fork unshare --mount --net --uts --ipc --pid --fork "$self" "$2" "$LAB/$1" </dev/null >"$LAB/$1/boot.log" 2>&1
  await test -s "$LAB/$1/pid" || { cat "$LAB/$1/boot.log" >&2; return 1; }
}

hold() { # hold FOLDER: the end of booting. A waiting shell reaps orphans.
  local pid
  read -r pid _ </proc/self/stat
  mount -t proc proc /proc
  echo "${1##*/}" >/proc/sys/kernel/hostname
  ip link set lo up
  echo "$pid" >"$1/pid"
  sleep "${LAB_SECONDS:-3600}"
}

be_switch() {
  ip link add lan address 02:00:00:00:00:01 up type bridge
  ip address add 192.0.2.1/24 dev lan
  hold "$1"
}

be_machine() { # be_machine FOLDER
  join_cgroup "$cgroup/${1##*/}"
  exec unshare --cgroup "$self" furnish_machine "$1"
}

furnish_machine() { # furnish_machine FOLDER
  local mounts place type options
  mounts="$(grep '^[^ ]* /sys/fs/cgroup' /proc/self/mounts)"
  umount --lazy /sys
  mount -t sysfs sysfs /sys
  while read -r _ place type options _; do
    mkdir -p "$place"
    mount -t "$type" -o "$options,rw" "$type" "$place"
  done <<<"$mounts"
  join_cgroup system

  mkdir -p "$1"/{etc,etc-scratch,lib,log}
  echo "nameserver 192.0.2.1" >"$1/etc/resolv.conf"
  echo "127.0.0.1 localhost" >"$1/etc/hosts"
  md5sum <<<"$1" | cut -d' ' -f1 >"$1/etc/machine-id"
  mount -t tmpfs -o mode=755 run /run
  mount -t overlay etc -o "lowerdir=/etc,upperdir=$1/etc,workdir=$1/etc-scratch" /etc
  mount --bind "$1/log" /var/log
  mount --bind "$1/lib" /var/lib
  mount --make-rshared /
  hold "$1"
}

enter() { # enter PLACE COMMAND...: replaces this process
  local pid flags=(--mount --net --uts --ipc --pid)
  [ "$1" != switch ] || [ "${LAB_ENTERED:-}" != "$LAB" ] || exec "${@:2}"
  pid="$(holder "$1")" || { echo "lab: $1 is off" >&2; exit 1; }
  [ "$1" = switch ] || { join_cgroup "$cgroup/$1/system"; flags+=(--cgroup); }
  LAB_ENTERED="$LAB" exec nsenter --target "$pid" "${flags[@]}" env --chdir "$PWD" "${@:2}"
}

start() { # start PLACE NAME COMMAND...
  (enter "$1" setsid --fork sh -c 'echo $$ >"$0"; exec "$@"' "$LAB/$1/$2.pid" "${@:3}") </dev/null >>"$LAB/$1/$2.log" 2>&1
}

power_on() { # power_on MACHINE: always with the same MAC address, which its neighbours remember
  local number=$((10 + ${1#n}))
  ! holder "$1" >/dev/null || return 0
  make_cgroups "$1"
  boot "$1" be_machine
  ip link add "$1" master lan up type veth peer name eth0 address "02:00:00:00:00:$number" netns "$(holder "$1")"
  (enter "$1" ip -batch -) <<END
address add 192.0.2.$number/24 dev eth0
link set eth0 up
route add default via 192.0.2.1
END
}

power_off() { # power_off MACHINE
  local pid
  pid="$(holder "$1")" || return 0
  ip link delete "$1"
  kill -9 "$pid"
  await remove_cgroups "$cgroup/$1"
}

up() {
  local machine lacking
  lacking="$(lacks)"
  [ -z "$lacking" ] || { echo "lab: this host lacks $lacking" >&2; return 1; }
  down
  chmod 755 "$LAB"
  [ -n "${IMAGES:-}" ] || "$here/images.py" "$LAB/images"
  boot switch be_switch
  rm -f "$LAB/switch/outside.log"
  start switch outside "$here/outside.py" "${IMAGES:-$LAB/images}"
  for machine; do "$self" power "$machine" on; done
  await grep -q listening "$LAB/switch/outside.log"
}

down() {
  local pid
  if pid="$(holder switch)"; then
    kill -9 "$pid"
    rm "$LAB/switch/pid"
  fi
  await remove_cgroups "$cgroup"
}

case "$1" in lacks | up | down | be_switch | be_machine | furnish_machine) "$@"; exit ;; esac
[ "${LAB_ENTERED:-}" = "$LAB" ] || enter switch "$self" "$@"
case "$1" in
  exec) enter "${@:2}" ;;
  start) "$@" ;;
  signal) enter "$2" sh -c 'kill -s "$0" "$1"' "$4" "$(cat "$LAB/$2/$3.pid")" ;;
  power) "power_$3" "$2" ;;
  link) ip link set "$2" "$3" ;;
  *) exec "$self" ;;
esac
