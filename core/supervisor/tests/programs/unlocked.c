// Two threads increment a counter, and call the function that argv[1] names between their read and their write.
#include "show.h"

#define ROUNDS 200

static volatile int counter;
static int file;
static const char *gap;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

static void pass_gap(void) {
    char byte;
    if (!strcmp(gap, "write")) write(file, "replacing", 9);
    if (!strcmp(gap, "pread")) pread(file, &byte, 1, 0);
    if (!strcmp(gap, "lock")) pthread_mutex_lock(&lock), pthread_mutex_unlock(&lock);
}

static void *increment(void *pause_us) {
    for (int round = 0; round < ROUNDS; round++) {
        usleep((long)pause_us);
        int value = counter;
        pass_gap();
        counter = value + 1;
    }
    return NULL;
}

static void ask(FILE *control, const char *command, char *reply, int size) {
    dprintf(fileno(control), "%s\n", command);
    fgets(reply, size, control);
}

int main(int count, char **words) {
    struct sockaddr_in supervisor = {AF_INET, htons(1), {inet_addr("10.0.0.254")}};
    FILE *control = fdopen(socket(AF_INET, SOCK_STREAM, 0), "r");
    char reply[4096];
    pthread_t threads[2];
    file = open("journal", O_RDWR | O_CREAT, 0600);
    gap = words[1];
    connect(fileno(control), (void *)&supervisor, sizeof supervisor);
    ask(control, "{\"do\": \"begin-noise\", \"seed\": 1}", reply, sizeof reply);
    for (long i = 0; i < 2; i++) pthread_create(&threads[i], NULL, increment, (void *)(1000 + 370 * i));
    for (int i = 0; i < 2; i++) pthread_join(threads[i], NULL);
    ask(control, "{\"do\": \"noise\"}", reply, sizeof reply);
    printf("{\"lost\": %d, \"noise\": %s}\n", 2 * ROUNDS - counter, reply);
    return 0;
}
