// An object store. A log holds the index and the small objects, and each large object has a file in blobs/.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { INLINE_MAX = 4096, OBJECT_MAX = 16 << 20, COMPACT_AFTER = 4 << 20, BUCKETS = 1024 };

// In the log, a record ends after its inline data. If it has a blob, it has no inline data.
struct record {
    uint64_t checksum;
    uint64_t blob;
    uint64_t size;
    char key[64];
    char data[INLINE_MAX];
};
enum { HEADER = offsetof(struct record, data) };

struct object {
    struct object *next;
    struct record record;
};

static bool bad;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct object *buckets[BUCKETS];
static int root, blobs, index_log = -1;
static size_t appended;
static uint64_t last_blob;

// After a failed write, only a restart knows what is on the disk.
static void must(bool ok, const char *what) {
    if (!ok) {
        fprintf(stderr, "FATAL %s: %s\n", what, strerror(errno));
        _exit(1);
    }
}

static uint64_t hash(const void *bytes, size_t size) {
    uint64_t sum = 0xcbf29ce484222325;
    for (size_t i = 0; i < size; i++) sum = (sum ^ ((const uint8_t *)bytes)[i]) * 0x100000001b3;
    return sum;
}

static size_t length(const struct record *record) { return HEADER + (record->blob ? 0 : record->size); }

static uint64_t checksum(const struct record *record) {
    return hash((const char *)record + sizeof record->checksum, length(record) - sizeof record->checksum);
}

static bool write_all(int file, const void *bytes, size_t size) {
    for (size_t done = 0; done < size;) {
        ssize_t written = write(file, (const char *)bytes + done, size - done);
        if (written < 0 && errno != EINTR) return false;
        if (written > 0) done += written;
    }
    return true;
}

static struct object **find(const char *key) {
    struct object **link = &buckets[hash(key, strlen(key)) % BUCKETS];
    while (*link && strcmp((*link)->record.key, key)) link = &(*link)->next;
    return link;
}

// Returns the blob that the key had before, or 0.
static uint64_t remember(const struct record *record) {
    struct object **link = find(record->key);
    if (!*link) must((*link = calloc(1, sizeof **link)), "allocate");
    uint64_t replaced = (*link)->record.blob;
    memcpy(&(*link)->record, record, length(record));
    return replaced;
}

// The result is valid until the next call.
static const char *blob_name(uint64_t blob) {
    static char name[32];
    snprintf(name, sizeof name, "%llu.blob", (unsigned long long)blob);
    return name;
}

static void compact(void) {
    int file = open("index.tmp", O_WRONLY | O_CREAT | O_TRUNC, 0644);
    must(file >= 0, "create the index");
    for (int bucket = 0; bucket < BUCKETS; bucket++)
        for (struct object *object = buckets[bucket]; object; object = object->next)
            must(write_all(file, &object->record, length(&object->record)), "write the index");
    must(!fsync(file) && !rename("index.tmp", "index.log") && !fsync(root), "replace the index");
    if (index_log >= 0) close(index_log);
    index_log = file;
    appended = 0;
}

static void replay(void) {
    FILE *file = fopen("index.log", "r");
    must(file || errno == ENOENT, "open the index");
    if (!file) return;
    struct record record;
    while (fread(&record, HEADER, 1, file) == 1 && (record.blob || record.size <= INLINE_MAX)) {
        size_t rest = length(&record) - HEADER;
        if (fread(record.data, 1, rest, file) != rest || record.checksum != checksum(&record)) break;
        remember(&record);
        if (record.blob > last_blob) last_blob = record.blob;
    }
    must(!ferror(file), "read the index");
    fclose(file);
}

static bool is_referenced(uint64_t blob) {
    for (int bucket = 0; bucket < BUCKETS; bucket++)
        for (struct object *object = buckets[bucket]; object; object = object->next)
            if (object->record.blob == blob) return true;
    return false;
}

static void remove_orphans(void) {
    DIR *directory = opendir("blobs");
    must(directory, "list the blobs");
    for (struct dirent *entry; (entry = readdir(directory));) {
        uint64_t blob = strtoull(entry->d_name, NULL, 10);
        if (blob && !is_referenced(blob)) unlinkat(blobs, entry->d_name, 0);
    }
    closedir(directory);
}

static uint64_t write_blob(const char *data, size_t size) {
    int file = openat(blobs, blob_name(++last_blob), O_WRONLY | O_CREAT | O_TRUNC, 0644);
    must(file >= 0 && write_all(file, data, size) && !fsync(file) && !close(file), "write a blob");
    must(!fsync(blobs), "sync the blobs");
    return last_blob;
}

static void put(const char *key, const char *data, size_t size) {
    struct record record = {.size = size};
    strcpy(record.key, key);
    if (size > INLINE_MAX) record.blob = write_blob(data, size);
    else memcpy(record.data, data, size);
    record.checksum = checksum(&record);
    uint64_t replaced = remember(&record);
    if (replaced && bad) unlinkat(blobs, blob_name(replaced), 0);
    must(write_all(index_log, &record, length(&record)) && !fdatasync(index_log), "append to the index");
    if (replaced && !bad) unlinkat(blobs, blob_name(replaced), 0);
    appended += length(&record);
    if (appended >= COMPACT_AFTER) compact();
}

// Returns a copy of the object, or NULL if there is none.
static char *get(const char *key, size_t *size) {
    struct object *object = *find(key);
    if (!object) return NULL;
    const struct record *record = &object->record;
    int file = record->blob ? openat(blobs, blob_name(record->blob), O_RDONLY) : -1;
    if (record->blob && file < 0 && errno == ENOENT) return NULL;
    char *data = malloc(record->size + 1);
    must(data, "allocate");
    *size = record->size;
    if (!record->blob) return memcpy(data, record->data, *size);
    for (size_t done = 0; done < *size;) {
        ssize_t received = read(file, data + done, *size - done);
        must(received > 0, "read a blob");
        done += received;
    }
    close(file);
    return data;
}

static bool respond(int client, const char *status, const char *body, size_t size) {
    char head[96];
    int head_size = snprintf(head, sizeof head, "HTTP/1.1 %s\r\nContent-Length: %zu\r\n\r\n", status, size);
    return write_all(client, head, head_size) && write_all(client, body, size);
}

// Answers one request, and returns whether the connection can be used again.
static bool answer(FILE *requests) {
    char line[1024], method[8], key[64];
    size_t size = 0;
    if (!fgets(line, sizeof line, requests) || sscanf(line, "%7s /objects/%63s", method, key) != 2) return false;
    do {
        if (!fgets(line, sizeof line, requests)) return false;
        if (!strncasecmp(line, "Content-Length:", 15)) size = strtoull(line + 15, NULL, 10);
    } while (strcmp(line, "\r\n"));
    if (size > OBJECT_MAX) return false;
    char *body = malloc(size + 1);
    must(body, "allocate");
    if (fread(body, 1, size, requests) != size) {
        free(body);
        return false;
    }
    bool is_put = !strcmp(method, "PUT");
    char *result = NULL;
    size_t result_size = 0;
    pthread_mutex_lock(&mutex);
    if (is_put) put(key, body, size);
    else result = get(key, &result_size);
    pthread_mutex_unlock(&mutex);
    bool sent = respond(fileno(requests), is_put || result ? "200 OK" : "404 Not Found", result, result_size);
    free(body);
    free(result);
    return sent;
}

static void *converse(void *requests) {
    while (answer(requests)) continue;
    fclose(requests);
    return NULL;
}

static void serve(void) {
    int listener = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(atoi(getenv("PORT")))};
    inet_pton(AF_INET, getenv("ADDRESS"), &address.sin_addr);
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    must(!bind(listener, (struct sockaddr *)&address, sizeof address) && !listen(listener, 128), "listen");
    for (;;) {
        int client = accept(listener, NULL, NULL);
        if (client < 0) continue;
        setsockopt(client, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
        FILE *requests = fdopen(client, "r");
        must(requests, "allocate");
        pthread_t thread;
        if (pthread_create(&thread, NULL, converse, requests)) fclose(requests);
        else pthread_detach(thread);
    }
}

int main(void) {
    bad = getenv("TWIN") && !strcmp(getenv("TWIN"), "bad");
    signal(SIGPIPE, SIG_IGN);
    must(!mkdir("blobs", 0755) || errno == EEXIST, "create blobs/");
    root = open(".", O_RDONLY | O_DIRECTORY);
    blobs = open("blobs", O_RDONLY | O_DIRECTORY);
    must(root >= 0 && blobs >= 0, "open the directories");
    replay();
    compact();
    remove_orphans();
    serve();
}
