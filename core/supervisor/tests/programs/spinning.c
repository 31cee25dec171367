// Threads that run for long without a system call: some that wait for something, and one that computes.
#include "show.h"

static volatile int flag;
static void raise_flag(int signal) { flag = 1; }
static void *later(void *unused) {
    sleep_ms(20);
    flag = 1;
    return NULL;
}

int main(void) {
    pthread_t thread;
    sigset_t all, before;
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, &before);
    pthread_create(&thread, NULL, later, NULL);
    while (!flag) {}
    sigprocmask(SIG_SETMASK, &before, &all);
    SHOW(sigismember(&all, SIGTRAP));

    flag = 0;
    signal(SIGALRM, raise_flag);
    ualarm(20000, 0);
    while (!flag) {}

    // This loop keeps its counter in memory. A preemption would advance the clock.
    static unsigned rounds = 100000000;
    long start = now_ms();
    pthread_create(&thread, NULL, later, NULL);
    __asm__ volatile("1: decl %0; jnz 1b" : "+m"(rounds));
    SHOW(now_ms() - start < 2);

    // A loop that reads the clock lets other threads run.
    for (flag = 0; !flag;) now_ms();
    return 0;
}
