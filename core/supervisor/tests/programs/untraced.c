// Starts tasks with CLONE_UNTRACED, through clone and clone3, and waits for them.
#define _GNU_SOURCE
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

static char stack[65536];
static int child(void *unused) { return write(1, "child\n", 6); }
static void reap(int pid) {
    int status = -1, is_reaped = waitpid(pid, &status, __WALL) == pid;
    dprintf(1, "%d %d\n", is_reaped, WEXITSTATUS(status));
}

int main(void) {
    reap(clone(child, stack + sizeof stack, CLONE_VM | CLONE_FS | CLONE_FILES | CLONE_UNTRACED, NULL));
    unsigned long arguments[8] = {CLONE_UNTRACED, 0, 0, 0, SIGCHLD};
    int pid = syscall(SYS_clone3, arguments, sizeof arguments);
    if (pid == 0) _exit(child(NULL));
    reap(pid);
}
