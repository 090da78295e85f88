"""The ids of processes and threads."""

import ctypes
import fcntl
import multiprocessing
import os
import pty
import resource
import signal
import socket
import struct
import subprocess
import threading
import time

from scenarios import main, raises

libc = ctypes.CDLL(None, use_errno=True)


def fork(action):
    child = os.fork()
    if child == 0:
        action()
        os._exit(0)
    return child


def test_parent_and_child_agree():
    reader, writer = os.pipe()
    child = fork(lambda: os.write(writer, struct.pack("3i", os.getpid(), os.getppid(), os.getpgrp())))
    assert struct.unpack("3i", os.read(reader, 12)) == (child, os.getpid(), os.getpgid(0))
    assert os.waitid(os.P_PID, child, os.WEXITED | os.WNOWAIT).si_pid == child
    assert os.wait() == (child, 0)
    with raises(ProcessLookupError):
        os.kill(child, 0)


def test_spawned_programs():
    shell = subprocess.Popen(["sh", "-c", "echo $$ $PPID"], stdout=subprocess.PIPE)
    assert shell.communicate()[0].split() == [b"%d" % shell.pid, b"%d" % os.getpid()]
    child = os.posix_spawnp("sh", ["sh", "-c", "exit 3"], os.environ)
    assert os.waitpid(child, 0) == (child, 3 << 8)


def test_multiprocessing():
    with multiprocessing.Pool(2) as pool:
        assert pool.apply(os.getpid) in [child.pid for child in multiprocessing.active_children()]
        assert pool.apply(os.getppid) == os.getpid()


def test_thread_ids():
    assert threading.get_native_id() == os.getpid()
    thread = threading.Thread(target=time.sleep, args=(0.1,))
    thread.start()
    assert thread.native_id != os.getpid()
    assert os.path.isdir(f"/proc/{os.getpid()}/task/{thread.native_id}")
    assert os.getpriority(os.PRIO_PROCESS, thread.native_id) == os.getpriority(os.PRIO_PROCESS, 0)
    signal.pthread_kill(thread.ident, 0)


def test_groups_and_sessions():
    leader, member = fork(signal.pause), fork(signal.pause)
    os.setpgid(leader, leader)
    os.setpgid(member, leader)
    os.kill(leader, signal.SIGKILL)
    assert os.waitpid(-leader, 0)[0] == leader
    assert os.getpgid(member) == leader
    os.killpg(leader, signal.SIGTERM)
    assert os.waitpid(-leader, 0) == (member, signal.SIGTERM)

    session = subprocess.Popen(["sleep", "5"], start_new_session=True)
    assert os.getsid(session.pid) == session.pid != os.getsid(0)
    session.kill()


def test_foreground_group_of_a_terminal():
    child, _terminal = pty.fork()
    if child == 0:
        os.tcsetpgrp(0, os.getpid())
        os._exit(os.tcgetpgrp(0) != os.getpid())
    assert os.waitpid(child, 0) == (child, 0)


def test_shell_with_job_control():
    script = "set -m; sleep 5 & [ $(jobs -p) = $! ] || exit 1; kill %1; wait $!; [ $? = 143 ]"
    subprocess.run(["bash", "-c", script], check=True, start_new_session=True)


def test_calls_that_name_a_process():
    child = fork(signal.pause)
    assert resource.prlimit(child, resource.RLIMIT_NOFILE) == resource.getrlimit(resource.RLIMIT_NOFILE)
    assert os.sched_getscheduler(child) == os.sched_getscheduler(0)
    assert libc.clock_getcpuclockid(child, ctypes.byref(ctypes.c_int())) == 0
    os.kill(os.getppid(), 0)

    pidfd = os.pidfd_open(child)
    signal.pidfd_send_signal(pidfd, signal.SIGTERM)
    assert os.waitid(os.P_PIDFD, pidfd, os.WEXITED).si_pid == child


def test_ids_of_a_socket():
    one, _other = socket.socketpair()
    assert struct.unpack("3i", one.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[0] == os.getpid()
    fcntl.fcntl(one, fcntl.F_SETOWN, os.getpid())


def test_sender_of_an_awaited_signal():
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1, signal.SIGCHLD])
    child = fork(lambda: os.kill(os.getppid(), signal.SIGUSR1))
    assert signal.sigtimedwait([signal.SIGUSR1], 1).si_pid == child

    signals = libc.signalfd(-1, struct.pack("Q120x", 1 << signal.SIGCHLD - 1), 0)
    assert struct.unpack_from("12xi", os.read(signals, 128)) == (child,)


def test_sender_in_a_handler():
    senders = []
    kind = ctypes.CFUNCTYPE(None, ctypes.c_int, ctypes.POINTER(ctypes.c_int), ctypes.c_void_p)
    handler = kind(lambda _signal, info, _context: senders.append(info[4]))
    sa_siginfo = 4
    action = struct.pack("P128xi12x", ctypes.cast(handler, ctypes.c_void_p).value, sa_siginfo)
    assert libc.sigaction(signal.SIGUSR1, action, None) == 0
    libc.kill(os.getpid(), signal.SIGUSR1)
    assert senders == [os.getpid()]


def test_folders_in_proc():
    child = fork(signal.pause)
    assert os.readlink(f"/proc/{child}/cwd") == os.getcwd()
    assert os.access(f"/proc/{child}/status", os.R_OK)
    assert "0" in os.listdir(f"/proc/{child}/fd")
    assert os.path.realpath("/proc/self/statm") == f"/proc/{os.getpid()}/statm"
    assert os.readlink("/proc/thread-self") == f"{os.getpid()}/task/{os.getpid()}"

    os.kill(child, signal.SIGKILL)
    os.wait()
    assert not os.path.exists(f"/proc/{child}")


def test_ids_in_files_of_proc():
    with open("/proc/self/stat") as stat:
        process, _name, _state, *others = stat.read().split()
    assert [int(id) for id in [process, *others[:3]]] == [os.getpid(), os.getppid(), os.getpgrp(), os.getsid(0)]
    with open("/proc/self/status") as status:
        fields = dict(line.split(":", 1) for line in status)
    assert [int(fields[name]) for name in ["Tgid", "Pid", "PPid"]] == [os.getpid(), os.getpid(), os.getppid()]


def test_folder_of_a_child_in_proc():
    assert os.path.isdir(f"/proc/{os.posix_spawnp('sleep', ['sleep', '1'], {})}")


def test_own_folder_in_proc_from_a_shell():
    subprocess.run(["sh", "-c", "cat /proc/$$/statm"], check=True, stdout=subprocess.DEVNULL)


main(globals())
