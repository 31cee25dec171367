/* A copy-on-write store in one file of pages. A commit writes the value and a new index to free pages, and then
 * points the older of the two headers, in pages 0 and 1, at that index. Keys are integers. */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <signal.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

enum { PAGE = 4096, HEADER_PAGES = 2, MAX_VALUE = 64 << 20 };

typedef struct { uint32_t page, bytes; } Extent;
typedef struct { int64_t key; Extent value; } Slot;
typedef struct { uint64_t transaction; Extent index; uint64_t checksum; } Header;

static int bad;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* guards everything below */
static int file;
static Header header;
static Slot *slots;
static size_t slot_count;

static void must(int succeeded, const char *action) {
    if (!succeeded) {
        perror(action);
        _exit(1);
    }
}

/* FNV-1a of the fields before the checksum. */
static uint64_t checksum(const Header *candidate) {
    uint64_t hash = 14695981039346656037u;
    for (size_t i = 0; i < offsetof(Header, checksum); i++)
        hash = (hash ^ ((const unsigned char *)candidate)[i]) * 1099511628211u;
    return hash;
}

static void *load(Extent extent) {
    void *bytes = calloc(1, (size_t)extent.bytes + 1);
    must(bytes && pread(file, bytes, extent.bytes, (off_t)extent.page * PAGE) >= 0, "read");
    return bytes;
}

static void store(Extent extent, const void *bytes) {
    must(pwrite(file, bytes, extent.bytes, (off_t)extent.page * PAGE) == extent.bytes, "write");
}

static uint32_t end_of(Extent extent) { return extent.page + (extent.bytes + PAGE - 1) / PAGE; }

/* Moves the candidate past the used extent if they overlap, and returns whether they did. */
static int avoid(Extent *candidate, Extent used) {
    if (candidate->page >= end_of(used) || used.page >= end_of(*candidate)) return 0;
    candidate->page = end_of(used);
    return 1;
}

/* Returns the first pages that are neither reserved nor part of the last commit. */
static Extent allocate(uint32_t bytes, Extent reserved) {
    Extent candidate = {HEADER_PAGES, bytes};
    for (int moved = 1; moved;) {
        moved = avoid(&candidate, reserved) | avoid(&candidate, header.index);
        for (size_t i = 0; i < slot_count; i++) moved |= avoid(&candidate, slots[i].value);
    }
    return candidate;
}

static void commit_header(void) {
    header.checksum = checksum(&header);
    store((Extent){header.transaction % HEADER_PAGES, sizeof header}, &header);
    must(fdatasync(file) == 0, "sync");
}

/* Returns the key's position in the index, or slot_count. */
static size_t find(int64_t key) {
    size_t position = 0;
    while (position < slot_count && slots[position].key != key) position++;
    return position;
}

static void put(int64_t key, const char *bytes, uint32_t size) {
    size_t position = find(key);
    size_t new_count = slot_count + (position == slot_count);
    Extent value = allocate(size, (Extent){0, 0});
    Extent index = allocate(new_count * sizeof(Slot), value);
    slots = realloc(slots, index.bytes);
    must(slots != NULL, "allocate");
    slots[position] = (Slot){key, value};
    slot_count = new_count;
    store(value, bytes);
    store(index, slots);
    /* The bug: without this sync, the header can reach the disk before the pages to which it points. */
    if (!bad) must(fdatasync(file) == 0, "sync");
    header.transaction++;
    header.index = index;
    commit_header();
}

static void open_store(void) {
    file = open("pages.db", O_RDWR | O_CREAT, 0644);
    must(file >= 0, "open");
    for (uint32_t page = 0; page < HEADER_PAGES; page++) {
        Header *candidate = load((Extent){page, sizeof(Header)});
        if (candidate->checksum == checksum(candidate) && candidate->transaction > header.transaction)
            header = *candidate;
        free(candidate);
    }
    slots = load(header.index);
    slot_count = header.index.bytes / sizeof(Slot);
    /* The last process may have died before it had synced this header. */
    commit_header();
    int directory = open(".", O_RDONLY);
    must(directory >= 0 && fsync(directory) == 0, "sync the directory");
    close(directory);
}

static int respond(int connection, const char *status, char *body, size_t size) {
    char head[128];
    size_t head_size = snprintf(head, sizeof head, "HTTP/1.1 %s\r\nContent-Length: %zu\r\n\r\n", status, size);
    struct iovec parts[] = {{head, head_size}, {body, size}};
    return writev(connection, parts, 2) == (ssize_t)(head_size + size);
}

static int serve_get(int connection, int64_t key) {
    pthread_mutex_lock(&lock);
    size_t position = find(key);
    int exists = position < slot_count;
    Extent value = exists ? slots[position].value : (Extent){0, 0};
    char *body = load(value);
    pthread_mutex_unlock(&lock);
    int sent = respond(connection, exists ? "200 OK" : "404 Not Found", body, value.bytes);
    free(body);
    return sent;
}

static int serve_put(FILE *input, int64_t key, size_t size) {
    char *body = size > 0 && size <= MAX_VALUE ? malloc(size) : NULL;
    int complete = body && fread(body, 1, size, input) == size;
    if (complete) {
        pthread_mutex_lock(&lock);
        put(key, body, size);
        pthread_mutex_unlock(&lock);
    }
    free(body);
    return complete && respond(fileno(input), "200 OK", NULL, 0);
}

/* Returns whether the connection can carry another request. */
static int serve_request(FILE *input) {
    char line[1024], method[8];
    long long key;
    size_t size = 0;
    if (!fgets(line, sizeof line, input) || sscanf(line, "%7s /kv/%lld", method, &key) != 2) return 0;
    do {
        if (!fgets(line, sizeof line, input)) return 0;
        if (strncasecmp(line, "Content-Length:", 15) == 0) size = strtoul(line + 15, NULL, 10);
    } while (strcmp(line, "\r\n") != 0);
    return strcmp(method, "PUT") == 0 ? serve_put(input, key, size) : serve_get(fileno(input), key);
}

static void *serve_connection(void *input) {
    while (serve_request(input)) {}
    fclose(input);
    return NULL;
}

int main(void) {
    bad = strcmp(getenv("TWIN"), "bad") == 0;
    signal(SIGPIPE, SIG_IGN);
    open_store();
    int listener = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    struct sockaddr_in address = {AF_INET, htons(atoi(getenv("PORT"))), {inet_addr(getenv("ADDRESS"))}};
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    must(bind(listener, (struct sockaddr *)&address, sizeof address) == 0 && listen(listener, 128) == 0, "listen");
    for (;;) {
        int connection = accept(listener, NULL, NULL);
        if (connection < 0) continue;
        setsockopt(connection, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
        FILE *input = fdopen(connection, "r");
        pthread_t thread;
        must(input && pthread_create(&thread, NULL, serve_connection, input) == 0, "start a thread");
        pthread_detach(thread);
    }
}
