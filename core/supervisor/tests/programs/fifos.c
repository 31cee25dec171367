// Pipes that are opened by name.
#include "show.h"

static void ignore(int signal) {}

int main(void) {
    char b[100] = {0};
    int r, w, p[2];
    struct stat named, opened;
    signal(SIGPIPE, SIG_IGN);
    mkfifo("fifo", 0600);
    symlink("fifo", "link");
    SHOW(open("fifo", O_WRONLY | O_NONBLOCK));
    SHOW(r = open("link", O_RDONLY | O_NONBLOCK));
    SHOW(polled(r, POLLIN));
    SHOW(read(r, b, 1));
    SHOW(w = open("fifo", O_WRONLY | O_CREAT | O_TRUNC, 0600));
    SHOW(read(r, b, 1));
    stat("fifo", &named), fstat(w, &opened);
    SHOW(S_ISFIFO(opened.st_mode) && opened.st_ino == named.st_ino);
    SHOW(write(w, "left over", 9));
    close(w);
    SHOW(polled(r, POLLIN));
    close(r);
    SHOW(r = open("fifo", O_RDWR | O_NONBLOCK));
    SHOW(read(r, b, 1));
    close(r);

    // Opening waits for the other side, even if that has already closed the FIFO again.
    for (int child_is_late = 0; child_is_late < 2; child_is_late++) {
        if (fork() == 0) {
            sleep_ms(100 * child_is_late);
            write(open("fifo", O_WRONLY), "hello", 5);
            _exit(0);
        }
        sleep_ms(100 * !child_is_late);
        SHOW(r = open("fifo", O_RDONLY));
        SHOW(read(r, b, 100));
        SHOW(read(r, b, 100));
        close(r);
        wait(NULL);
    }

    // A reader that was interrupted or killed no longer counts.
    sigaction(SIGALRM, &(struct sigaction){.sa_handler = ignore}, NULL);
    ualarm(100000, 0);
    TAKES(open("fifo", O_RDONLY));
    int child = fork();
    if (child == 0) _exit(open("fifo", O_RDONLY));
    sleep_ms(50);
    kill(child, SIGKILL);
    wait(NULL);
    SHOW(open("fifo", O_WRONLY | O_NONBLOCK));

    pipe(p);
    SHOW(w = open("/proc/self/fd/4", O_WRONLY));
    SHOW(r = open("/dev/fd/4", O_RDONLY | O_NONBLOCK));
    close(p[1]);
    SHOW(read(r, b, 100));
    SHOW(fcntl(w, F_SETPIPE_SZ, 100000));
    SHOW(fcntl(p[0], F_GETPIPE_SZ));
    close(w);
    SHOW(read(p[0], b, 100));
    SHOW(system("echo one | cat /dev/stdin"));
    SHOW(system("(echo two > /dev/stdout) | cat"));
    SHOW(system("ln -s /dev/stderr log; (echo three > log) 2>&1 | cat"));
    SHOW(system("bash -c 'cat <(echo four)'"));
    return 0;
}
