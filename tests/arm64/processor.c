// Checks the parts of the tracer that are written for ARM64. The argument names a check.
#define _GNU_SOURCE
#include <assert.h>
#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdint.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { MILLISECOND = 1000000, READ_TIME = 1100 };

static int64_t now(clockid_t clock) {
    struct timespec time;
    assert(clock_gettime(clock, &time) == 0);
    return time.tv_sec * 1000 * MILLISECOND + time.tv_nsec;
}

// The page and the system call show the same time, also beyond the page's limit of reads.
static void clock_page(void) {
    assert(getauxval(AT_SYSINFO_EHDR) != 0);
    int64_t start = now(CLOCK_MONOTONIC);
    assert(now(CLOCK_MONOTONIC) - start == READ_TIME);

    for (int round = 0; round < 300; round++) {
        struct timeval day;
        int64_t before = now(CLOCK_REALTIME);
        assert(gettimeofday(&day, NULL) == 0);
        int64_t micros = day.tv_sec * 1000000 + day.tv_usec;
        assert(before / 1000 < micros && micros < now(CLOCK_REALTIME) / 1000);
    }

    struct timespec called;
    int64_t before = now(CLOCK_MONOTONIC);
    assert(syscall(SYS_clock_gettime, CLOCK_MONOTONIC, &called) == 0);
    assert(called.tv_sec * 1000 * MILLISECOND + called.tv_nsec - before == READ_TIME);
}

// The counter follows virtual time. This needs Linux 6.12.
static void counter(void) {
    uint64_t frequency, before, after;
    __asm__ volatile("mrs %0, cntfrq_el0" : "=r"(frequency));
    __asm__ volatile("mrs %0, cntvct_el0" : "=r"(before));
    sleep(2);
    __asm__ volatile("mrs %0, cntvct_el0" : "=r"(after));
    assert((after - before) * 100 / frequency == 200);
}

static volatile sig_atomic_t signals;

static void count(int signal) {
    (void)signal;
    signals++;
}

static void signal_soon(int flags) {
    assert(sigaction(SIGALRM, &(struct sigaction){.sa_handler = count, .sa_flags = flags}, NULL) == 0);
    assert(setitimer(ITIMER_REAL, &(struct itimerval){.it_value.tv_usec = 100000}, NULL) == 0);
}

// Makes a call with two arguments, and checks that it changes only x0.
static long call(long number, long first, long second) {
    register long x0 __asm__("x0") = first, x1 __asm__("x1") = second, x2 __asm__("x2") = 0, x3 __asm__("x3") = 0;
    register long x5 __asm__("x5") = 55, x7 __asm__("x7") = 77, x8 __asm__("x8") = number;
    __asm__ volatile("svc 0" : "+r"(x0), "+r"(x1), "+r"(x2), "+r"(x3), "+r"(x5), "+r"(x7), "+r"(x8) : : "memory");
    assert(x1 == second && x2 == 0 && x3 == 0 && x5 == 55 && x7 == 77 && x8 == number);
    return x0;
}

static void registers(void) {
    struct timespec time = {.tv_nsec = 200 * MILLISECOND};
    assert(call(SYS_sched_yield, 1, 2) == 0);
    assert(call(SYS_nanosleep, (long)&time, 0) == 0);
    signal_soon(0);
    assert(call(SYS_nanosleep, (long)&time, 0) == -EINTR);
    signal_soon(0);
    assert(call(SYS_ppoll, 0, 0) == -EINTR);
}

// A handler ends a read, unless it has SA_RESTART. The repeated call needs its first argument again.
static void restart(void) {
    int ends[2], status;
    char byte;
    assert(pipe(ends) == 0);
    pid_t child = fork();
    if (child == 0) {
        sleep(1);
        _exit(write(ends[1], "x", 1));
    }

    signal_soon(0);
    assert(read(ends[0], &byte, 1) == -1 && errno == EINTR);
    signal_soon(SA_RESTART);
    assert(read(ends[0], &byte, 1) == 1 && signals == 2);
    assert(waitpid(child, &status, 0) == child && WEXITSTATUS(status) == 1);
}

// The same holds for a real-time signal, which the tracer delivers in another way.
static void realtime(void) {
    int ends[2];
    char byte;
    assert(pipe(ends) == 0);
    pid_t parent = getpid();
    if (fork() == 0) {
        for (int round = 0; round < 3; round++) {
            usleep(100000);
            kill(parent, SIGRTMIN);
        }
        usleep(100000);
        _exit(write(ends[1], "x", 1));
    }

    assert(sigaction(SIGRTMIN, &(struct sigaction){.sa_handler = count}, NULL) == 0);
    assert(read(ends[0], &byte, 1) == -1 && errno == EINTR);
    assert(sigaction(SIGRTMIN, &(struct sigaction){.sa_handler = count, .sa_flags = SA_RESTART}, NULL) == 0);
    assert(usleep(900000) == -1 && errno == EINTR);
    assert(read(ends[0], &byte, 1) == 1 && signals == 3);
}

static void *nap(void *unused) {
    usleep(100000);
    return unused;
}

// The order of the arguments of clone determines which futex the exit of a thread wakes.
static void join(void) {
    pthread_t thread;
    assert(pthread_create(&thread, NULL, nap, NULL) == 0);
    assert(pthread_join(thread, NULL) == 0);
}

int main(int count, char **args) {
    static const struct {
        const char *name;
        void (*run)(void);
    } checks[] = {
        {"clock_page", clock_page}, {"counter", counter}, {"registers", registers},
        {"restart", restart}, {"realtime", realtime}, {"join", join},
    };

    for (size_t index = 0; count == 2 && index < sizeof checks / sizeof *checks; index++) {
        if (strcmp(args[1], checks[index].name) == 0) {
            checks[index].run();
            return 0;
        }
    }
    return 2;
}
