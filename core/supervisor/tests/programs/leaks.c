// A program for LeakSanitizer, which stops all threads at exit. With an argument, the program leaks.
#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>

#ifdef __aarch64__
#define SAVED_REGISTER "x25"
#else
#define SAVED_REGISTER "r15"
#endif

// The only pointer to this block is in a register.
static void *keep(void *unused) {
    register void *block __asm__(SAVED_REGISTER) = malloc(10);
    for (;;) {
        sleep(100);
        __asm__ volatile("" : "+r"(block));
    }
}
static void *leak(void *unused) { return (void *)(long)!malloc(77); }

int main(int count, char **words) {
    pthread_t thread;
    pthread_create(&thread, NULL, keep, NULL);
    if (count > 1) {
        pthread_create(&thread, NULL, leak, NULL);
        pthread_join(thread, NULL);
    }
    sleep(1);
    // This thread has not run yet when the program exits.
    return pthread_create(&thread, NULL, keep, NULL);
}
