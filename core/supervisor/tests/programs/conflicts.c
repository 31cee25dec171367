// Deadlocks of record locks, and ports that connections use.
#include "show.h"

static int file;

static int lock(int type, int byte) {
    struct flock l = {.l_type = type, .l_whence = SEEK_SET, .l_start = byte, .l_len = 1};
    return fcntl(file, F_SETLKW, &l);
}

// Starts a process that takes one lock, and after 50 ms waits for another. Returns when it waits.
static void child_that_locks(int type, int held, int wanted) {
    if (fork() == 0) {
        lock(type, held);
        sleep_ms(50);
        _exit(lock(F_WRLCK, wanted) != 0);
    }
    sleep_ms(150);
}

static int failed_children(void) {
    int failed = 0;
    for (int status; wait(&status) > 0;) failed += status != 0;
    return failed;
}

static void record_locks(void) {
    file = open("locks", O_RDWR | O_CREAT, 0600);

    // A cycle of two processes, and one of three.
    lock(F_WRLCK, 0);
    child_that_locks(F_WRLCK, 2, 0);
    SHOW(lock(F_WRLCK, 2));
    child_that_locks(F_WRLCK, 4, 2);
    SHOW(lock(F_WRLCK, 4));
    // There is no cycle once the lock is released, although the waiter has not run since.
    lock(F_UNLCK, 0);
    SHOW(lock(F_WRLCK, 2));
    lock(F_UNLCK, 2);
    SHOW(failed_children());

    // Two processes convert a shared lock.
    lock(F_RDLCK, 0);
    child_that_locks(F_RDLCK, 0, 0);
    SHOW(lock(F_WRLCK, 0));
    lock(F_UNLCK, 0);
    SHOW(failed_children());

    // A conversion waits for another reader.
    lock(F_RDLCK, 0);
    if (fork() == 0) lock(F_RDLCK, 0), sleep_ms(200), _exit(0);
    sleep_ms(100);
    TAKES(lock(F_WRLCK, 0));
    SHOW(failed_children());
}

static int tcp_socket(int reuses) {
    int s = socket(AF_INET, SOCK_STREAM, 0);
    setsockopt(s, SOL_SOCKET, SO_REUSEADDR, &reuses, sizeof reuses);
    return s;
}

static int binds(struct sockaddr_in address, int reuses) {
    int s = tcp_socket(reuses), result = bind(s, (void *)&address, sizeof address), error = errno;
    close(s);
    errno = error;
    return result;
}

static void ports(int listener_reuses) {
    struct sockaddr_in server = loopback(0), client;
    socklen_t size = sizeof server;
    int listener = tcp_socket(listener_reuses), calling = tcp_socket(0);
    bind(listener, (void *)&server, size);
    listen(listener, 1);
    getsockname(listener, (void *)&server, &size);
    connect(calling, (void *)&server, size);
    int accepted = accept(listener, (void *)&client, &size);
    close(listener);
    struct sockaddr_in any = server, other = server;
    any.sin_addr.s_addr = INADDR_ANY;
    other.sin_addr.s_addr = inet_addr("127.0.0.2");
    SHOW(binds(server, 0));
    SHOW(binds(server, 1));
    SHOW(binds(any, 0));
    SHOW(binds(other, 0));
    SHOW(binds(client, 1));
    // A reset frees the ports at once.
    setsockopt(calling, SOL_SOCKET, SO_LINGER, &(struct linger){1, 0}, sizeof(struct linger));
    close(calling);
    sleep_ms(50);
    SHOW(binds(server, 0));
    close(accepted);
}

int main(void) {
    record_locks();
    ports(0);
    ports(1);
    return 0;
}
