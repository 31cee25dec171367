/* Counts the hits of pages, with one file for each page and one process for each connection. */
#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>

#include "http.h"

static int directory;

/* An empty file stands for a page without hits. */
static int read_count(int fd, long *count) {
    char text[32] = "";
    if (read(fd, text, sizeof text - 1) < 0) return -1;
    *count = atol(text);
    return 0;
}

static int load(const char *name, long *count) {
    int fd = open(name, O_RDONLY);
    *count = 0;
    if (fd < 0) return errno == ENOENT ? 0 : -1;
    int result = read_count(fd, count);
    close(fd);
    return result;
}

/* Replaces the file atomically, so that readers need no lock. */
static int save(const char *name, long count) {
    char temporary[64], text[32];
    snprintf(temporary, sizeof temporary, "worker-%d.tmp", (int)getpid());
    int size = snprintf(text, sizeof text, "%ld\n", count);
    int fd = open(temporary, O_WRONLY | O_CREAT | O_TRUNC, 0644);
    if (fd < 0) return -1;
    int failed = write(fd, text, size) != size || fsync(fd);
    if (close(fd) || failed || rename(temporary, name)) {
        unlink(temporary);
        return -1;
    }
    return fsync(directory);
}

static int add_hits(long page, long hits) {
    char name[64];
    long count;
    snprintf(name, sizeof name, "page-%ld", page);
    int fd = open(name, O_RDWR | O_CREAT, 0644);
    if (fd < 0) return 500;
    int failed = flock(fd, LOCK_EX) || read_count(fd, &count) || save(name, count + hits);
    close(fd);
    return failed ? 500 : 200;
}

static int show_hits(long page, FILE *body) {
    char name[64];
    long count;
    snprintf(name, sizeof name, "page-%ld", page);
    if (load(name, &count)) return 500;
    fprintf(body, "%ld\n", count);
    return 200;
}

static int handle(const char *request, FILE *body) {
    long page, hits;
    if (sscanf(request, "POST /pages/%ld/hits/%ld", &page, &hits) == 2) return add_hits(page, hits);
    if (sscanf(request, "GET /pages/%ld/hits", &page) == 1) return show_hits(page, body);
    return 404;
}

int main(void) {
    if (chdir(getenv("DATA"))) die("chdir");
    int listener = listen_on(atoi(getenv("PORT")));
    signal(SIGCHLD, SIG_IGN);
    for (;;) {
        int fd = accept(listener, NULL, NULL);
        if (fd < 0) continue;
        if (fork() == 0) {
            close(listener);
            if ((directory = open(".", O_RDONLY)) < 0) die("open");
            serve_connection(fd);
            _exit(0);
        }
        close(fd);
    }
}
