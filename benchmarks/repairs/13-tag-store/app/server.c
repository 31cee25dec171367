/* Stores the tags of documents. Every tag is appended to a log before it is acknowledged. */
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdint.h>

#include "http.h"

struct record {
    long document, tag;
    uint64_t check;
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct record *records;
static size_t count, capacity;
static int log_fd;

static uint64_t checksum(const struct record *r) {
    return (((uint64_t)r->document * 0x9e3779b97f4a7c15u) ^ (uint64_t)r->tag) * 0x100000001b3u + 0xcbf29ce484222325u;
}

static void remember(const struct record *r) {
    if (count == capacity) {
        capacity = capacity ? 2 * capacity : 1024;
        if (!(records = realloc(records, capacity * sizeof *r))) die("realloc");
    }
    records[count++] = *r;
}

/* Loads the log, and continues in a fresh copy of it. */
static void open_log(void) {
    struct record r;
    FILE *old = fopen("tags.log", "r");
    if (!old && errno != ENOENT) die("tags.log");
    while (old && fread(&r, sizeof r, 1, old) == 1 && r.check == checksum(&r)) remember(&r);
    if (old && (ferror(old) || fclose(old))) die("tags.log");

    ssize_t size = count * sizeof r;
    log_fd = open("tags.new", O_WRONLY | O_CREAT | O_TRUNC, 0644);
    if (log_fd < 0 || write(log_fd, records, size) != size || fsync(log_fd)) die("tags.new");
    int directory = open(".", O_RDONLY);
    if (directory < 0 || rename("tags.new", "tags.log") || fsync(directory)) die("rename");
    close(directory);
}

static int add_tag(long document, long tag) {
    struct record r = {document, tag, 0};
    r.check = checksum(&r);
    if (write(log_fd, &r, sizeof r) != sizeof r) {
        fprintf(stderr, "cannot store a tag of document %ld\n", document);
        return 507;
    }
    if (fdatasync(log_fd)) die("fdatasync");
    remember(&r);
    return 200;
}

static int list_tags(long document, FILE *body) {
    const char *separator = "";
    fputc('[', body);
    for (size_t i = 0; i < count; i++) {
        if (records[i].document != document) continue;
        fprintf(body, "%s%ld", separator, records[i].tag);
        separator = ",";
    }
    fputs("]\n", body);
    return 200;
}

static int handle(const char *request, FILE *body) {
    long document, tag;
    int status = 404;
    pthread_mutex_lock(&mutex);
    if (sscanf(request, "PUT /documents/%ld/tags/%ld", &document, &tag) == 2) status = add_tag(document, tag);
    else if (sscanf(request, "GET /documents/%ld/tags", &document) == 1) status = list_tags(document, body);
    pthread_mutex_unlock(&mutex);
    return status;
}

static void *connection_thread(void *fd) {
    serve_connection((intptr_t)fd);
    return NULL;
}

int main(void) {
    if (chdir(getenv("DATA"))) die("chdir");
    open_log();
    int listener = listen_on(atoi(getenv("PORT")));
    for (;;) {
        pthread_t thread;
        intptr_t fd = accept(listener, NULL, NULL);
        if (fd < 0) continue;
        if (pthread_create(&thread, NULL, connection_thread, (void *)fd)) close(fd);
        else pthread_detach(thread);
    }
}
