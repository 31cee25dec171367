// A thread that waits for a robust mutex learns that the owner has gone.
#include "show.h"

static pthread_mutex_t *mutex;
static void *hold(void *unused) {
    pthread_mutex_lock(mutex);
    sleep_ms(150);
    return NULL;
}
static void take_over(void) {
    sleep_ms(50);
    TAKES(pthread_mutex_lock(mutex) == EOWNERDEAD);
    pthread_mutex_consistent(mutex);
    pthread_mutex_unlock(mutex);
}

int main(void) {
    mutex = mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    pthread_mutexattr_t attributes;
    pthread_mutexattr_init(&attributes);
    pthread_mutexattr_setpshared(&attributes, PTHREAD_PROCESS_SHARED);
    pthread_mutexattr_setrobust(&attributes, PTHREAD_MUTEX_ROBUST);
    pthread_mutex_init(mutex, &attributes);
    if (fork() == 0) hold(NULL), _exit(0);
    take_over();
    if (fork() == 0) hold(NULL), raise(SIGKILL);
    take_over();
    if (fork() == 0) hold(NULL), execl("/bin/sleep", "sleep", "0.2", NULL);
    take_over();
    pthread_t thread;
    pthread_create(&thread, NULL, hold, NULL);
    take_over();
    while (wait(NULL) > 0) {}
    return 0;
}
