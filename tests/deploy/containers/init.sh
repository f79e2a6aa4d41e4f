#!/bin/bash
# The guest's first process. The kernel's command line sets ADDRESS.
set -eu
export PATH=/usr/local/bin:/usr/sbin:/usr/bin
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mount -t tmpfs -o mode=755 tmpfs /run
mount -t devtmpfs devtmpfs /dev
mkdir /dev/pts /dev/shm /run/sshd
mount -t devpts devpts /dev/pts
mount --make-rshared /
# In the root cgroup, each thread of a daemon would get as much CPU as all containers together.
mkdir /sys/fs/cgroup/system
echo $$ >/sys/fs/cgroup/system/cgroup.procs
hostname guest
# The limits that systemd gives a service.
ulimit -Hn 524288
modprobe -a virtio_net overlay br_netfilter
ip link set lo up
ip link set eth0 up
ip address add "$ADDRESS/24" dev eth0

# Every health check starts the runtime, and crun takes a fraction of runc's time.
ln -sf /usr/bin/crun /usr/local/bin/runc
cat >/etc/containerd/config.toml <<EOF
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "pause:stand-in"
cni.bin_dir = "/usr/lib/cni"
EOF
containerd >/var/log/containerd.log 2>&1 &
/usr/sbin/sshd -o UsePAM=no
# Only the test's network namespace reaches this address. From Docker 27, ip6tables is the default.
dockerd --containerd /run/containerd/containerd.sock --host "tcp://$ADDRESS:2375" --host unix:// --tls=false --experimental --ip6tables
