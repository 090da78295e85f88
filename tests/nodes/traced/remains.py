"""Scenarios about what a node leaves behind.

With the arguments `SCENARIO COMMAND...`, it runs the command of a test with itself as the node, and checks the machine
afterwards. Each start of the node appends a line to the file `starts`.
"""

import ctypes
import json
import os
import subprocess
import sys
from pathlib import Path

PR_SET_CHILD_SUBREAPER = 36
IPC_PRIVATE, IPC_CREAT, IPC_RMID = 0, 0o1000, 0
libc = ctypes.CDLL(None)


def append(name, line):
    with open(name, "a") as file:
        print(line, file=file)


def words(name):
    return Path(name).read_text().split() if Path(name).exists() else []


def succeeds(function, *args):
    try:
        function(*args)
    except OSError:
        return False
    return True


def is_known(process):
    functions = [lambda id: os.kill(id, 0), os.getpgid, os.getsid, os.pidfd_open, lambda id: os.stat(f"/proc/{id}")]
    return any(succeeds(function, process) for function in functions)


def start_processes(_owner):
    old = [int(word) for word in words("ids")]
    append("starts", f"{sum(map(is_known, old))} of {len(old)} ids are known")

    daemon = subprocess.check_output("sleep 1000 <&- >&- & echo $!", shell=True, text=True)
    parent = subprocess.Popen("sleep 1000 & echo $!; wait", shell=True, text=True, stdout=subprocess.PIPE)
    ended = os.posix_spawnp("true", ["true"], {})
    append("ids", f"{daemon} {parent.pid} {parent.stdout.readline()} {ended}")


def check_processes(run_test):
    libc.prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    run_test()
    zombies = 0
    while succeeds(os.wait):
        zombies += 1
    assert zombies == len(Path("starts").read_text().splitlines()), f"{zombies} zombies: expected only the daemons"


def file(owner, name):
    return Path(f"/dev/shm/messenger-{owner}-{name}")


def key(owner, name):
    return 0x4D000000 + 2 * owner + (name == "own")


def create(owner, name):
    file(owner, name).write_text("data")
    return libc.shmget(key(owner, name), 4096, IPC_CREAT | 0o600)


def existing(owner):
    files = [name for name in ["other", "own"] if file(owner, name).exists()]
    segments = [f"{name}-segment" for name in ["other", "own"] if libc.shmget(key(owner, name), 0, 0) >= 0]
    semaphore = ["semaphore"] * Path(f"/dev/shm/sem.messenger-{owner}").exists()
    return sorted(files + segments + semaphore)


def start_memory(owner):
    append("starts", " ".join(existing(owner)))
    create(owner, "other")
    create(owner, "own")
    libc.sem_open(f"/messenger-{owner}".encode(), os.O_CREAT, 0o600, 1)
    append("private", libc.shmget(IPC_PRIVATE, 4096, 0o600))


def check_memory(run_test):
    owner = os.getpid()
    other = create(owner, "other")
    try:
        run_test()
        assert existing(owner) == ["other", "other-segment"], existing(owner)
        segments = [line.split()[1] for line in Path("/proc/sysvipc/shm").read_text().splitlines()]
        assert not set(words("private")) & set(segments), "a private segment is left"
    finally:
        file(owner, "other").unlink()
        libc.shmctl(other, IPC_RMID, None)


def start_foreign(owner):
    append("starts", file(owner, "replaced").read_text())
    with open(file(owner, "opened")) as opened:
        open(f"/proc/{os.getpid()}/fd/{opened.fileno()}", "a").close()
    file(owner, "new").write_text("new")
    file(owner, "new").rename(file(owner, "replaced"))


def check_foreign(run_test):
    opened, replaced = (file(os.getpid(), name) for name in ["opened", "replaced"])
    opened.touch()
    replaced.write_text("old")
    try:
        run_test()
        assert opened.exists() and replaced.exists()
    finally:
        opened.unlink(missing_ok=True)
        replaced.unlink(missing_ok=True)


def echo():
    for line in sys.stdin:
        message = json.loads(line)
        body = dict(message["body"], type=message["body"]["type"] + "_ok", in_reply_to=message["body"]["msg_id"])
        print(json.dumps(dict(src=message["dest"], dest=message["src"], body=body)), flush=True)


if __name__ == "__main__":
    scenario, *command = sys.argv[1:]
    if command[0] == "node":
        globals()[f"start_{scenario}"](int(command[1]))
        echo()
    else:
        node = ["--bin", sys.executable, "--", "-B", __file__, scenario, "node", str(os.getpid())]
        globals()[f"check_{scenario}"](lambda: subprocess.run(command + node, check=True))
