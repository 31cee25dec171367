// sendfile and splice between files, pipes and sockets.
#include "show.h"
#include <sys/sendfile.h>

static char b[1 << 20];

static int is_socket(int fd) {
    struct stat status;
    return fstat(fd, &status) == 0 && S_ISSOCK(status.st_mode);
}
static void show_read(int fd) { printf("   %.*s\n", (int)read(fd, b, 100), b); }

int main(void) {
    int file = open("file", O_CREAT | O_RDWR, 0600), copy = dup(file), s[2], p[2];
    off_t offset = 2;
    signal(SIGPIPE, SIG_IGN);
    pwrite(file, "0123456789", 10, 0);
    socketpair(AF_UNIX, SOCK_STREAM, 0, s);
    pipe(p);
    SHOW(sendfile(s[0], file, &offset, 3));
    SHOW(offset);
    SHOW(sendfile(s[0], file, NULL, 4));
    SHOW(is_socket(s[0]));
    SHOW(lseek(copy, 0, SEEK_CUR));
    show_read(s[1]);
    SHOW(sendfile(p[1], file, NULL, 2));
    SHOW(splice(file, NULL, p[1], NULL, 100, 0));
    SHOW(sendfile(p[1], file, NULL, 100));
    SHOW(splice(file, &offset, p[1], NULL, 1, 0));
    SHOW(splice(p[0], NULL, s[0], NULL, 100, 0));
    SHOW(splice(s[1], NULL, p[1], NULL, 100, 0));
    SHOW(splice(p[0], NULL, file, NULL, 3, 0));
    SHOW(splice(p[0], NULL, file, &offset, 100, 0));
    SHOW(offset);
    SHOW(lseek(copy, 0, SEEK_CUR));
    lseek(file, 0, SEEK_SET);
    show_read(file);

    SHOW(splice(p[0], NULL, s[0], NULL, 100, SPLICE_F_NONBLOCK));
    SHOW(splice(p[0], &offset, s[0], NULL, 100, 0));
    SHOW(splice(s[1], NULL, file, NULL, 100, 0));
    SHOW(sendfile(s[0], p[0], NULL, 1));
    SHOW(sendfile(s[0], open("file", O_WRONLY), NULL, 1));

    // A file that exceeds the socket's buffer.
    pwrite(file, b, sizeof b, 0);
    if (fork() == 0) {
        for (offset = 0; sendfile(s[0], file, &offset, sizeof b) > 0;) continue;
        _exit(0);
    }
    SHOW(recv(s[1], b, sizeof b, MSG_WAITALL));
    wait(NULL);
    close(s[1]);
    SHOW(sendfile(s[0], file, NULL, 1));
    return 0;
}
