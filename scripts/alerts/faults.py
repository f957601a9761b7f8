"""What is done to a cluster, and the alerts that must fire for it. No others may."""

import signal

from nodes import STOP_SECONDS
from world import RECORDS

ALL = []


def fires(alerts, nodes=1, gatekeeper=False):
    def register(fault):
        fault.alerts, fault.nodes, fault.gatekeeper = ["Quinto" + name for name in alerts.split()], nodes, gatekeeper
        ALL.append(fault)
        return fault
    return register


@fires("", nodes=3)
def rolling_restart(w):
    """The nodes are restarted one after another, each while it leads"""
    for node in w.nodes:
        w.order("cluster", "transfer", node.name, check=False)  # it may lead already
        node.process.terminate()
        node.process.wait(STOP_SECONDS)
        w.minutes(1)
        w.start(node)
    w.minutes(16)


@fires("")
def single_restart(w):
    """A single node is restarted"""
    w.stop()
    w.minutes(1)
    w.start(*w.nodes)
    w.minutes(16)


@fires("BackupFailing BackupOld")
def backups_broken(w):
    """A file takes the place of the folder for backups"""
    (w.path / "backups").rename(w.path / "gone")
    (w.path / "backups").touch()
    w.minutes(22)


@fires("NodeDown", nodes=3)
def leader_killed(w):
    """The leader is killed"""
    w.leader().kill()
    w.minutes(8)


@fires("NoLeader NodeDown ServerErrors", nodes=3)
def majority_killed(w):
    """Two of three nodes are killed"""
    for node in w.nodes[1:]:
        node.kill()
    w.minutes(13)


@fires("ClusterDown")
def all_killed(w):
    """The only node is killed"""
    w.nodes[0].kill()
    w.minutes(6)


@fires("MemberSilent NodeNotReady", nodes=3)
def cut_off(w):
    """A node is cut off: it comes back with the certificate of another authority"""
    w.nodes[2].kill()
    w.launch(w.nodes[2], "strangers")
    w.minutes(9)


@fires("MemberSilent ReplicaBehind", nodes=3)
def replica_cut_off(w):
    """A read replica is cut off in the same way"""
    w.order("cluster", "demote", "n3")
    w.minutes(1)
    w.nodes[2].process.terminate()
    w.nodes[2].process.wait(STOP_SECONDS)
    w.launch(w.nodes[2], "strangers")
    w.minutes(9)


@fires("LeaderUnstable", nodes=3)
def leader_changes(w):
    """Leadership is handed over twelve times"""
    for node in 4 * w.nodes:
        w.order("cluster", "transfer", node.name, check=False)
        w.minutes(0.5)


@fires("ClocksDiffer", nodes=3)
def wrong_clock(w):
    """A node's clock is ten minutes ahead"""
    (w.path / "clocks" / "n3").write_text("10m")
    w.minutes(8)


@fires("DiskLow")
def disk_low(w):
    """The disk is filled until 30 MB are free"""
    w.fill(leave=30_000_000)
    w.minutes(7)


@fires("DiskLow WritesRefused")
def disk_full(w):
    """The disk is filled beyond `quinto.min_free_bytes`"""
    w.fill(leave=6_000_000)
    w.minutes(7)


@fires("WritesSlow", gatekeeper=True)
def slow_gatekeeper(w):
    """A gatekeeper takes 1.5 s for each write"""
    w.receiver.delay = 1.5
    w.minutes(14)


@fires("LimitReached")
def flood(w):
    """One user keeps opening more streams than the node takes"""
    w.configure("quinto.limit_streams = 4")
    w.order("reload")
    streams = []
    for _ in range(32):
        streams.append(w.send("GET", RECORDS, headers={"Accept": "text/event-stream"}, stream=True))
        for _ in range(30):  # others go on
            w.send("GET", RECORDS)
        w.minutes(0.25)


@fires("ListenerFailing")
def receiver_fails(w):
    """The receiver of a webhook answers 500"""
    w.receiver.status = 500
    w.minutes(12)


@fires("ListenerBehind")
def listener_paused(w):
    """A webhook stays paused during 11,000 writes"""
    w.order("hooks", "pause", "hook")
    w.minutes(1)
    for _ in range(22):
        w.send("POST", "/batch", json={"requests": 500 * [{"method": "POST", "path": RECORDS}]}).raise_for_status()
    w.minutes(12)


@fires("AttachmentsLost")
def file_deleted(w):
    """The only copy of an attachment is deleted"""
    content = b"hello" * 100_000  # a small file would be in the state, and in no folder
    w.send("POST", RECORDS + "/file/attachment", files={"attachment": ("a.txt", content)}).raise_for_status()
    (file,) = (w.path / "n1" / "files").glob("??/*")
    file.unlink()
    w.order("attachments", "check", check=False)
    w.minutes(4)


@fires("CertificateExpiring")
def certificate_ends(w):
    """A certificate has three days left"""
    w.command("certs", "node", "n1", "--renew", "--days", "3")
    w.order("reload")
    w.minutes(7)


@fires("ReloadFailed")
def bad_settings(w):
    """A node gets SIGHUP with a mistake in its settings"""
    w.configure("paginate_by = many")
    w.nodes[0].process.send_signal(signal.SIGHUP)
    w.minutes(7)
