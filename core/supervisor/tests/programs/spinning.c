// Threads that run for long without a system call: some that wait for something, and one that computes.
#include "show.h"

static volatile int flag;
static void raise_flag(int signal) { flag = 1; }
static void *later(void *unused) {
    sleep_ms(20);
    flag = 1;
    return NULL;
}

#ifdef __aarch64__
static void count_down(void) {
    static unsigned rounds = 50000000;
    __asm__ volatile("1: ldxr w9, %0; sub w9, w9, 1; stxr w10, w9, %0; cbnz w10, 1b; cbnz w9, 1b"
                     : "+Q"(rounds) : : "x9", "x10");
}
static void take_flag(void) {
    __asm__ volatile("1: ldaxr w9, %0; stxr w10, wzr, %0; cbnz w10, 1b; cbz w9, 1b" : "+Q"(flag) : : "x9", "x10");
}
#else
static void count_down(void) {
    static unsigned rounds = 100000000;
    __asm__ volatile("1: decl %0; jnz 1b" : "+m"(rounds));
}
static void take_flag(void) {
    while (!__atomic_exchange_n(&flag, 0, __ATOMIC_ACQUIRE)) {}
}
#endif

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
    take_flag(); // waits as a spin lock does

    // This loop keeps its counter in memory. A preemption would advance the clock.
    long start = now_ms();
    pthread_create(&thread, NULL, later, NULL);
    count_down();
    SHOW(now_ms() - start < 2);

    // A loop that reads the clock lets other threads run.
    for (flag = 0; !flag;) now_ms();
    return 0;
}
