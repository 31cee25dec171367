// Timers that send signals, and the clocks that measure CPU time.
#include "show.h"

static volatile int fired;
static void count(int signal) { fired++; }
static void post(union sigval value) { sem_post(value.sival_ptr); }
static long cpu_ms(void) {
    struct timespec time;
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &time);
    return time.tv_sec * 1000 + time.tv_nsec / 1000000;
}

int main(void) {
    timer_t timer;
    struct itimerspec once = {{0, 0}, {0, 100000000}}, often = {{0, 100000000}, {0, 100000000}}, now;
    signal(SIGALRM, count);
    SHOW(timer_create(CLOCK_MONOTONIC, NULL, &timer));
    SHOW(timer_settime(timer, 0, &once, NULL));
    SHOW(timer_gettime(timer, &now));
    SHOW(now.it_value.tv_nsec > 50000000);
    TAKES(pause());
    SHOW(timer_settime(timer, 0, &once, &now));
    SHOW(now.it_value.tv_nsec);
    SHOW(timer_delete(timer));
    TAKES(poll(NULL, 0, 150));
    SHOW(timer_delete(timer));
    SHOW(timer_create(99, NULL, &timer));

    // Expirations are merged while the signal is pending.
    sigset_t set;
    siginfo_t info;
    sigemptyset(&set), sigaddset(&set, SIGRTMIN), sigprocmask(SIG_BLOCK, &set, NULL);
    struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGRTMIN, .sigev_value.sival_int = 42};
    timer_create(CLOCK_REALTIME, &event, &timer);
    timer_settime(timer, 0, &often, NULL);
    sleep_ms(350);
    TAKES(sigwaitinfo(&set, &info) == SIGRTMIN);
    SHOW(info.si_code == SI_TIMER ? info.si_value.sival_int : 0);
    SHOW(timer_getoverrun(timer));
    TAKES(sigwaitinfo(&set, &info) == SIGRTMIN);
    SHOW(timer_getoverrun(timer));
    struct itimerspec at = {{0, 0}};
    clock_gettime(CLOCK_REALTIME, &at.it_value);
    at.it_value.tv_sec += at.it_value.tv_nsec >= 800000000;
    at.it_value.tv_nsec = (at.it_value.tv_nsec + 200000000) % 1000000000;
    timer_settime(timer, TIMER_ABSTIME, &at, NULL);
    TAKES(sigwaitinfo(&set, &info) == SIGRTMIN);

    // A timer without a signal, and one that calls a function.
    event.sigev_notify = SIGEV_NONE;
    timer_create(CLOCK_MONOTONIC, &event, &timer);
    timer_settime(timer, 0, &often, NULL);
    sleep_ms(125);
    timer_gettime(timer, &now);
    SHOW(now.it_value.tv_nsec / 50000000);
    sem_t done;
    sem_init(&done, 0, 0);
    event = (struct sigevent){.sigev_notify = SIGEV_THREAD, .sigev_notify_function = post};
    event.sigev_value.sival_ptr = &done;
    timer_create(CLOCK_MONOTONIC, &event, &timer);
    timer_settime(timer, 0, &once, NULL);
    TAKES(sem_wait(&done));

    // CPU time passes only while a process runs.
    signal(SIGPROF, count);
    fired = 0;
    long before = cpu_ms();
    struct itimerval profile = {{0, 0}, {0, 5000}};
    setitimer(ITIMER_PROF, &profile, NULL);
    sleep_ms(100);
    SHOW(fired);
    SHOW(cpu_ms() - before < 50);
    while (!fired && cpu_ms() - before < 100) {}
    SHOW(fired);
    return 0;
}
