/* Keeps the latest reading of each meter. Every reading is appended to readings.log. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct meter { long id; char *reading; struct meter *next; };
static struct meter *buckets[256];
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static int log_fd = -1, needs_trim;
static off_t log_size;

static unsigned checksum(const char *text, size_t length) {
    unsigned hash = 2166136261u;
    while (length--) hash = (hash ^ (unsigned char)*text++) * 16777619u;
    return hash;
}

static struct meter *find(long id) {
    struct meter **slot = &buckets[id & 255];
    while (*slot && (*slot)->id != id) slot = &(*slot)->next;
    if (!*slot) (*slot = calloc(1, sizeof **slot))->id = id;
    return *slot;
}

static void remember(long id, const char *reading) {
    struct meter *meter = find(id);
    free(meter->reading);
    meter->reading = strdup(reading);
}

static int load(void) {
    if (log_fd < 0 && (log_fd = open("readings.log", O_RDWR | O_CREAT, 0644)) < 0) return -1;
    FILE *file = fopen("readings.log", "r");
    if (!file) return -1;
    char *line = NULL, *last = NULL, *rest;
    size_t capacity = 0;
    ssize_t length, last_length = 0, count = 0;
    for (log_size = 0; (length = getline(&line, &capacity, file)) > 9; log_size += length, count++) {
        if (line[length - 1] != '\n' || strtoul(line, NULL, 16) != checksum(line + 9, length - 9)) break;
        last = memcpy(realloc(last, length), line, last_length = length);
        line[length - 1] = 0;
        long id = strtol(line + 9, &rest, 10);
        remember(id, rest + 1);
    }
    int dir = open(".", O_RDONLY);
    int failed = pwrite(log_fd, last ? last : "", last_length, log_size - last_length) != last_length ||
                 ftruncate(log_fd, log_size) || fsync(log_fd) || fsync(dir) || fcntl(log_fd, F_SETFL, O_APPEND);
    if (!failed) fprintf(stderr, "loaded %zd readings\n", count);
    close(dir), fclose(file), free(line), free(last);
    return -failed;
}

static int append(const char *record, ssize_t length) {
    if (needs_trim && ftruncate(log_fd, log_size)) return -1;
    needs_trim = 0;
    if (write(log_fd, record, length) < 0) return -1;
    if (fsync(log_fd)) {
        needs_trim = 1;
        return -1;
    }
    log_size += length;
    return 0;
}

static int store(long id, const char *reading) {
    char *record, sum[9];
    int length = asprintf(&record, "00000000 %ld %s\n", id, reading);
    snprintf(sum, sizeof sum, "%08x", checksum(record + 9, length - 9));
    memcpy(record, sum, 8);
    int result = append(record, length);
    if (result) fprintf(stderr, "cannot store meter %ld: %s\n", id, strerror(errno));
    else remember(id, reading);
    free(record);
    return result;
}

static void *serve(void *argument) {
    int fd = (long)argument;
    FILE *in = fdopen(fd, "r");
    char line[1024], method[8];
    long id;
    while (fgets(line, sizeof line, in) && sscanf(line, "%7s /meters/%ld", method, &id) == 2) {
        size_t length = 0;
        while (fgets(line, sizeof line, in) && line[0] != '\r')
            if (!strncasecmp(line, "content-length:", 15)) length = atol(line + 15);
        if (feof(in) || ferror(in) || length > 1 << 20) break;
        char *body = calloc(1, length + 1), *reply;
        if (fread(body, 1, length, in) != length) { free(body); break; }
        const char *status = "200 OK", *text = "";
        pthread_mutex_lock(&mutex);
        if (strcmp(method, "PUT")) {
            if (!(text = find(id)->reading)) status = "404 Not Found", text = "";
        } else if (strchr(body, '\n')) status = "400 Bad Request";
        else if (store(id, body)) status = "503 Service Unavailable";
        int size = asprintf(&reply, "HTTP/1.1 %s\r\nContent-Length: %zu\r\n\r\n%s", status, strlen(text), text);
        pthread_mutex_unlock(&mutex);
        int sent = send(fd, reply, size, 0);
        free(reply), free(body);
        if (sent != size) break;
    }
    fclose(in);
    return NULL;
}

int main(void) {
    signal(SIGPIPE, SIG_IGN);
    while (load()) perror("cannot load readings.log"), usleep(500000);
    int server = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(8080)};
    setsockopt(server, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (bind(server, (struct sockaddr *)&address, sizeof address) || listen(server, 128)) return perror("listen"), 1;
    for (;;) {
        pthread_t thread;
        long fd = accept(server, NULL, NULL);
        if (fd < 0) continue;
        if (pthread_create(&thread, NULL, serve, (void *)fd)) close(fd);
        else pthread_detach(thread);
    }
}
