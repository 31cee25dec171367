/* Numeric settings. Changes go to a write-ahead log, which checkpoints fold into a table file. */
#include <fcntl.h>
#include <pthread.h>
#include <stdint.h>

#include "http.h"

enum { MAX_SETTINGS = 65536, CHECKPOINT_EVERY = 128 };

/* The format of both files. An entry has 32 bytes, so it never spans two sectors. */
struct entry {
    long key, value;
    uint64_t reserved, check;
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct entry table[MAX_SETTINGS];
static int count, logged, table_fd, wal_fd;

static uint64_t checksum(const struct entry *e) {
    return (((uint64_t)e->key * 0x9e3779b97f4a7c15u) ^ (uint64_t)e->value) * 0x100000001b3u + 0xcbf29ce484222325u;
}

static struct entry *find(long key) {
    for (int i = 0; i < count; i++)
        if (table[i].key == key) return &table[i];
    return NULL;
}

static void apply(const struct entry *e) {
    struct entry *slot = find(e->key);
    *(slot ? slot : &table[count++]) = *e;
}

static void load(int fd) {
    struct entry e;
    ssize_t size;
    while ((size = read(fd, &e, sizeof e)) == sizeof e && e.check == checksum(&e)) apply(&e);
    if (size < 0) die("read");
}

static void write_table(void) {
    ssize_t size = count * sizeof *table;
    if (pwrite(table_fd, table, size, 0) != size) die("table");
}

static void reset_wal(void) {
    if (ftruncate(wal_fd, 0) || fsync(wal_fd)) die("wal");
    logged = 0;
}

static void checkpoint(void) {
    write_table();
    reset_wal();
    if (fsync(table_fd)) die("checkpoint");
}

static void recover(void) {
    table_fd = open("table", O_RDWR | O_CREAT, 0644);
    wal_fd = open("wal", O_RDWR | O_CREAT | O_APPEND, 0644);
    int directory = open(".", O_RDONLY);
    if (table_fd < 0 || wal_fd < 0 || directory < 0 || fsync(directory)) die("open");
    close(directory);
    load(table_fd);
    load(wal_fd);
    write_table();
    reset_wal();
    if (fsync(table_fd)) die("recover");
}

static int store(long key, long value) {
    struct entry e = {key, value, 0, 0};
    if (count == MAX_SETTINGS && !find(key)) return 507;
    e.check = checksum(&e);
    if (write(wal_fd, &e, sizeof e) != sizeof e || fdatasync(wal_fd)) die("wal");
    apply(&e);
    if (++logged >= CHECKPOINT_EVERY) checkpoint();
    return 200;
}

static int handle(const char *request, FILE *body) {
    long key, expected, value;
    struct entry *e;
    int status = 404;
    pthread_mutex_lock(&mutex);
    if (sscanf(request, "PUT /settings/%ld/%ld", &key, &value) == 2) {
        status = store(key, value);
    } else if (sscanf(request, "POST /settings/%ld/swap/%ld/%ld", &key, &expected, &value) == 3) {
        status = (e = find(key)) && e->value == expected ? store(key, value) : 409;
    } else if (sscanf(request, "GET /settings/%ld", &key) == 1 && (e = find(key))) {
        fprintf(body, "%ld\n", e->value);
        status = 200;
    }
    pthread_mutex_unlock(&mutex);
    return status;
}

static void *connection_thread(void *fd) {
    serve_connection((intptr_t)fd);
    return NULL;
}

int main(void) {
    if (chdir(getenv("DATA"))) die("chdir");
    recover();
    int listener = listen_on(atoi(getenv("PORT")));
    for (;;) {
        pthread_t thread;
        intptr_t fd = accept(listener, NULL, NULL);
        if (fd < 0) continue;
        if (pthread_create(&thread, NULL, connection_thread, (void *)fd)) close(fd);
        else pthread_detach(thread);
    }
}
