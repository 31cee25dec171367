// Signals that arrive during a wait: temporary masks, the time that is left, and the choice of the receiving thread.
#include "show.h"

static volatile long handled, sender, handled_at;
static void note(int signal, siginfo_t *info, void *context) {
    handled++, sender = info->si_pid, handled_at = now_ms();
}
static int is_blocked(int signal) {
    sigset_t now;
    sigprocmask(SIG_BLOCK, NULL, &now);
    return sigismember(&now, signal);
}
static int ends[2];
static void *reader(void *unused) {
    char byte;
    return (void *)(read(ends[0], &byte, 1) < 0 ? (long)errno : 0);
}
static void *forker(void *unused) {
    if (fork() == 0) _exit(0);
    sleep_ms(50), sleep_ms(50);
    return (void *)write(ends[1], "x", 1);
}

int main(void) {
    struct sigaction action = {.sa_sigaction = note, .sa_flags = SA_SIGINFO};
    sigaction(SIGALRM, &action, NULL), sigaction(SIGUSR1, &action, NULL);
    sigset_t alarms, none;
    sigemptyset(&none), sigemptyset(&alarms), sigaddset(&alarms, SIGALRM);
    struct timespec long_time = {3, 0}, short_time = {0, 200000000}, no_time = {0, 0};
    struct epoll_event event = {EPOLLIN};
    int epoll = epoll_create1(0);
    pipe(ends);
    epoll_ctl(epoll, EPOLL_CTL_ADD, ends[0], &event);
    struct pollfd input = {ends[0], POLLIN};

    // The mask of the call unblocks a signal, and the thread's own mask returns afterwards.
    sigprocmask(SIG_BLOCK, &alarms, NULL);
    ualarm(100000, 0);
    TAKES(ppoll(&input, 1, &long_time, &none));
    ualarm(100000, 0);
    TAKES(pselect(0, NULL, NULL, NULL, &long_time, &none));
    ualarm(100000, 0);
    TAKES(epoll_pwait(epoll, &event, 1, 3000, &none));
    raise(SIGALRM);
    TAKES(ppoll(&input, 1, &long_time, &none));
    raise(SIGALRM);
    SHOW(ppoll(&input, 1, &no_time, &none));
    SHOW(handled);
    SHOW(is_blocked(SIGALRM));

    // The mask of the call blocks a signal, which is handled when the call returns.
    sigprocmask(SIG_UNBLOCK, &alarms, NULL);
    ualarm(100000, 0);
    TAKES(ppoll(&input, 1, &short_time, &alarms));
    SHOW(handled);

    // Interrupted waits report the time that is left.
    struct timespec left = {0, 500000000};
    handled = 0;
    ualarm(150000, 150000);
    while (nanosleep(&left, &left) && handled < 100) {}
    ualarm(0, 0);
    SHOW(handled);
    struct timeval limit = {1, 0};
    ualarm(250000, 0);
    SHOW(select(0, NULL, NULL, NULL, &limit));
    SHOW(limit.tv_usec / 100000);

    kill(getpid(), SIGALRM);
    SHOW(sender == getpid());

    // A signal for the process interrupts a thread that does not block it.
    pthread_t readers[2];
    void *errors[2];
    for (int i = 0; i < 2; i++) pthread_create(&readers[i], NULL, reader, NULL);
    sigprocmask(SIG_BLOCK, &alarms, NULL);
    for (int i = 0; i < 2; i++) sleep_ms(50), kill(getpid(), SIGALRM);
    for (int i = 0; i < 2; i++) pthread_join(readers[i], &errors[i]);
    SHOW(errors[0] == (void *)EINTR && errors[1] == (void *)EINTR);
    sigprocmask(SIG_UNBLOCK, &alarms, NULL);

    // A signal that arrives just as a call begins is handled at once.
    int delayed = 0;
    for (int i = 1; i <= 3; i++) {
        ualarm(i, 0);
        long start = now_ms();
        int result = poll(NULL, 0, 100);
        delayed += result == 0 && handled_at - start > 50;
    }
    SHOW(delayed);

    // The kernel directs SIGCHLD at the thread that forked. The calls of the other threads continue.
    action.sa_flags |= SA_RESTART;
    sigaction(SIGCHLD, &action, NULL);
    pthread_create(&readers[0], NULL, forker, NULL);
    SHOW((long)reader(NULL));
    return 0;
}
