// System V semaphores.
#include "show.h"
#include <sys/sem.h>

static int set;
static int change(int semaphore, int amount, int flags) {
    struct sembuf operation = {semaphore, amount, flags};
    return semop(set, &operation, 1);
}
static void nothing(int signal) {}

int main(void) {
    key_t key = ftok(".", 's');
    SHOW(semget(key, 2, 0600));
    SHOW((set = semget(key, 2, IPC_CREAT | IPC_EXCL | 0600)) >= 0);
    SHOW(semget(key, 2, IPC_CREAT | IPC_EXCL | 0600));
    SHOW(semget(key, 3, 0));
    SHOW(semget(key, 0, 0) == set);
    struct semid_ds description;
    SHOW(semctl(set, 0, IPC_STAT, &description));
    SHOW(description.sem_nsems * 1000 + description.sem_perm.mode);

    // The operations of one call take effect together or not at all.
    unsigned short values[2] = {1, 0};
    SHOW(semctl(set, 0, SETALL, values));
    struct sembuf both[2] = {{0, -1, IPC_NOWAIT}, {1, -1, IPC_NOWAIT}};
    SHOW(semop(set, both, 2));
    SHOW(semctl(set, 0, GETVAL));
    SHOW(change(2, 1, 0));
    SHOW(change(0, 32767, 0));
    SHOW(semctl(set, 1, SETVAL, -1));

    // A waiter is served when the value allows it, even if the value changes again at once.
    int status, child = fork();
    if (child == 0) _exit(change(0, 0, 0) == 0);
    sleep_ms(50);
    SHOW(semctl(set, 0, GETZCNT));
    change(0, -1, 0), change(0, 1, 0);
    TAKES(wait(&status) == child && WEXITSTATUS(status));
    SHOW(semctl(set, 0, GETPID) == getpid());

    // The exit of a process reverts its SEM_UNDO operations.
    if (fork() == 0) change(0, -1, SEM_UNDO), sleep_ms(150), raise(SIGKILL);
    sleep_ms(50);
    TAKES(change(0, -1, 0));
    wait(NULL);

    // A wait also ends by a timeout, a signal, or the removal of the set.
    struct sembuf take = {1, -1, 0};
    struct timespec limit = {0, 100000000};
    TAKES(semtimedop(set, &take, 1, &limit));
    signal(SIGALRM, nothing);
    ualarm(100000, 0);
    TAKES(change(1, -1, 0));
    SHOW(semctl(set, 1, GETNCNT));
    if (fork() == 0) sleep_ms(100), _exit(semctl(set, 0, IPC_RMID));
    TAKES(change(1, -1, 0));
    SHOW(semctl(set, 0, GETALL, values));
    wait(NULL);
    return 0;
}
