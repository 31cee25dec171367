// Loops that double their work until it takes a given time, and loops that merely read the clock.
#include <stdio.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

static long monotonic(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec * 1000000000 + time.tv_nsec;
}
static long wall(void) {
    struct timeval time;
    gettimeofday(&time, NULL);
    return time.tv_sec * 1000000000 + time.tv_usec * 1000;
}
static long cpu(void) { return clock() * 1000; }
static long counter(void) {
#ifdef __aarch64__
    long ticks;
    __asm__ volatile("mrs %0, cntvct_el0" : "=r"(ticks));
    return ticks;
#else
    return __builtin_ia32_rdtsc();
#endif
}
static long since(long (*now)(void), long began) { return now() - began; }

// Only the rounds are counted, because the work itself would take no virtual time.
static void calibrate(const char *name, long (*now)(void), long goal_ns) {
    if (fork()) return (void)wait(NULL);
    int rounds = 1;
    for (long began = now(); since(now, began) < goal_ns && rounds < 1000; began = now()) rounds++;
    printf("%s: %s\n", name, rounds <= 26 ? "ends" : "goes on");
    _exit(0);
}

int main(void) {
    setbuf(stdout, NULL);
    calibrate("monotonic", monotonic, 1000);
    calibrate("wall", wall, 10000000);
    calibrate("cpu", cpu, 1000000);
    calibrate("counter", counter, 100000);

    long began = monotonic();
    for (int i = 0; i < 30; i++) monotonic();
    printf("30 reads: %ld ns\n", monotonic() - began);
    sleep(1);
    began = monotonic();
    for (int i = 0; i < 100000; i++) monotonic();
    printf("100000 reads: %ld ms\n", (monotonic() - began) / 1000000);
}
