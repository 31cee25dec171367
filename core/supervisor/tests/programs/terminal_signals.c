// Typing ^Z at a terminal stops the foreground process group, and ^C ends it.
#include "show.h"

int main(void) {
    int status, master = posix_openpt(O_RDWR);
    unlockpt(master);
    if (fork() != 0) return wait(&status) < 0 || status != 0;
    setsid();
    int terminal = open(ptsname(master), O_RDWR), job = fork();
    if (job == 0) sleep(5), _exit(0);
    ioctl(terminal, TIOCSCTTY, 0);
    setpgid(job, job);
    SHOW(tcsetpgrp(terminal, job));
    write(master, "\x1a", 1);
    TAKES(waitpid(job, &status, WUNTRACED) == job && WIFSTOPPED(status));
    kill(job, SIGCONT);
    write(master, "\x03", 1);
    TAKES(waitpid(job, &status, 0) == job && WTERMSIG(status) == SIGINT);
    signal(SIGHUP, SIG_IGN);
    return 0;
}
