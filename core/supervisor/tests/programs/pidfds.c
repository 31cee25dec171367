// Descriptors that refer to processes, and the execution of a program through a descriptor.
#include "show.h"
#include <sched.h>
#include <sys/syscall.h>

#define BY_PIDFD 3
static int pidfd_of(int pid, int flags) { return syscall(SYS_pidfd_open, pid, flags); }
static int send_signal(int pidfd, int signal) { return syscall(SYS_pidfd_send_signal, pidfd, signal, NULL, 0); }

int main(void) {
    siginfo_t info;
    SHOW(pidfd_of(-1, 0));
    SHOW(send_signal(0, SIGTERM));
    SHOW(waitid(BY_PIDFD, pidfd_of(getpid(), 0), &info, WEXITED));

    int child = fork();
    if (child == 0) sleep_ms(100), _exit(5);
    struct pollfd ended = {pidfd_of(child, 0), POLLIN};
    SHOW(fcntl(ended.fd, F_GETFD));
    SHOW(waitid(BY_PIDFD, pidfd_of(child, O_NONBLOCK), &info, WEXITED));
    TAKES(poll(&ended, 1, 1000));
    SHOW(polled(pidfd_of(child, 0), POLLIN));
    SHOW(waitid(BY_PIDFD, dup(ended.fd), &info, WEXITED));
    SHOW(info.si_pid == child ? info.si_status : 0);
    SHOW(send_signal(ended.fd, SIGTERM));
    SHOW(pidfd_of(child, 0));

    int signals[] = {SIGTERM, SIGKILL};
    for (int i = 0; i < 2; i++) {
        int pidfd, epoll = epoll_create1(0);
        if (syscall(SYS_clone, CLONE_PIDFD | SIGCHLD, 0, &pidfd, 0, 0) == 0) pause();
        struct epoll_event event = {EPOLLIN};
        SHOW(epoll_ctl(epoll, EPOLL_CTL_ADD, pidfd, &event));
        SHOW(epoll_wait(epoll, &event, 1, 50));
        SHOW(send_signal(pidfd, signals[i]));
        TAKES(epoll_wait(epoll, &event, 1, 1000));
        SHOW(waitid(BY_PIDFD, pidfd, &info, WEXITED));
        SHOW(info.si_status);
    }

    char *arguments[] = {"echo", "executed", NULL}, *environment[] = {NULL};
    syscall(SYS_execveat, open("/bin/echo", O_RDONLY | O_CLOEXEC), "", arguments, environment, AT_EMPTY_PATH);
    return 1;
}
