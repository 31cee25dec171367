/* Records the events of tenants in a log of segments. Closed segments never change, so they can be archived. */
#include <fcntl.h>
#include <glob.h>

#include "http.h"

struct record {
    int64_t tenant;
    int64_t event;
    uint64_t checksum;
};

static struct record *records;
static size_t record_count;
static size_t record_capacity;

static int directory;
static int segment = -1;
static long segment_number;
static long segment_size;
static long segment_limit;

/* FNV-1a over the tenant and the event. */
static uint64_t checksum(const struct record *record) {
    const unsigned char *bytes = (const unsigned char *)record;
    uint64_t hash = 14695981039346656037u;
    for (size_t i = 0; i < 2 * sizeof(int64_t); i++) hash = (hash ^ bytes[i]) * 1099511628211u;
    return hash;
}

static void remember(struct record record) {
    if (record_count == record_capacity) {
        record_capacity = record_capacity ? 2 * record_capacity : 1024;
        records = realloc(records, record_capacity * sizeof record);
        if (!records) die("realloc");
    }
    records[record_count++] = record;
}

static void start_segment(void) {
    char name[32];
    if (segment >= 0 && close(segment)) die("close");
    segment_number++;
    snprintf(name, sizeof name, "%08ld.log", segment_number);
    segment = open(name, O_WRONLY | O_CREAT | O_EXCL | O_APPEND, 0644);
    if (segment < 0) die(name);
    if (fsync(directory)) die("fsync");
    segment_size = 0;
}

static void append(const struct record *record) {
    if (write(segment, record, sizeof *record) != sizeof *record) die("write");
    segment_size += sizeof *record;
    if (segment_size >= segment_limit) start_segment();
}

static int add_event(long tenant, long event) {
    struct record record = {.tenant = tenant, .event = event};
    record.checksum = checksum(&record);
    append(&record);
    if (fdatasync(segment)) die("fdatasync");
    remember(record);
    return 200;
}

static int list_events(long tenant, FILE *body) {
    const char *separator = "";
    fputc('[', body);
    for (size_t i = 0; i < record_count; i++) {
        if (records[i].tenant != tenant) continue;
        fprintf(body, "%s%ld", separator, (long)records[i].event);
        separator = ",";
    }
    fputs("]\n", body);
    return 200;
}

static int handle(const char *request, FILE *body) {
    long tenant, event;
    if (sscanf(request, "POST /tenants/%ld/events/%ld", &tenant, &event) == 2) return add_event(tenant, event);
    if (sscanf(request, "GET /tenants/%ld/events", &tenant) == 1) return list_events(tenant, body);
    return 404;
}

/* Every start begins a new segment, so any segment may end in a torn record. */
static void load_segment(const char *name) {
    struct record record;
    FILE *file = fopen(name, "rb");
    if (!file) die(name);
    while (fread(&record, sizeof record, 1, file) == 1 && record.checksum == checksum(&record)) remember(record);
    if (ferror(file)) die(name);
    fclose(file);
    segment_number = atol(name);
}

static void load_segments(void) {
    glob_t found;
    int status = glob("*.log", GLOB_ERR, NULL, &found);
    if (status == GLOB_NOMATCH) return;
    if (status) die("glob");
    for (size_t i = 0; i < found.gl_pathc; i++) load_segment(found.gl_pathv[i]);
    globfree(&found);
}

int main(void) {
    segment_limit = atol(getenv("SEGMENT_BYTES"));
    if (chdir(getenv("DATA"))) die("chdir");
    directory = open(".", O_RDONLY);
    if (directory < 0) die("open");
    load_segments();
    start_segment();
    serve();
}
