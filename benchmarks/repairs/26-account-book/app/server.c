/* Keeps the balances of accounts, with one file for each. A journal makes transfers atomic. */
#include <fcntl.h>

#include "http.h"

enum { ACCOUNTS = 8, OPENING_BALANCE = 10 };

/* The journal holds one entry, which fits in a sector. An amount of zero means that nothing is in progress. */
struct entry {
    long from;
    long to;
    long amount;
};

static int journal;
static int account_files[ACCOUNTS];
static long balances[ACCOUNTS];

static int open_file(const char *name) {
    int fd = open(name, O_RDWR | O_CREAT, 0644);
    if (fd < 0) die(name);
    return fd;
}

/* Returns whether the file has a whole record. */
static int load(int fd, void *record, size_t size) {
    ssize_t count = pread(fd, record, size, 0);
    if (count < 0) die("read");
    return (size_t)count == size;
}

static void store(int fd, const void *record, size_t size) {
    if (pwrite(fd, record, size, 0) != (ssize_t)size) die("write");
    if (fdatasync(fd)) die("fdatasync");
}

static void set_balance(long account, long balance) {
    store(account_files[account], &balance, sizeof balance);
    balances[account] = balance;
}

static void execute(struct entry entry) {
    const struct entry idle = {0};
    store(journal, &entry, sizeof entry);
    set_balance(entry.from, balances[entry.from] - entry.amount);
    set_balance(entry.to, balances[entry.to] + entry.amount);
    store(journal, &idle, sizeof idle);
}

static int is_account(long number) {
    return number >= 0 && number < ACCOUNTS;
}

static int transfer(long from, long to, long amount) {
    if (!is_account(from) || !is_account(to)) return 404;
    if (amount <= 0) return 400;
    if (balances[from] < amount) return 409;
    if (from == to) return 200;
    struct entry entry = {.from = from, .to = to, .amount = amount};
    execute(entry);
    return 200;
}

static int show_balances(FILE *body) {
    for (int account = 0; account < ACCOUNTS; account++) {
        fprintf(body, "%s\"%d\": %ld", account ? ", " : "{", account, balances[account]);
    }
    fputs("}\n", body);
    return 200;
}

static int handle(const char *request, FILE *body) {
    long from, to, amount;
    if (sscanf(request, "POST /transfers/%ld/%ld/%ld", &from, &to, &amount) == 3) return transfer(from, to, amount);
    if (strncmp(request, "GET /balances ", 14) == 0) return show_balances(body);
    return 404;
}

static void open_book(void) {
    for (int account = 0; account < ACCOUNTS; account++) {
        char name[32];
        snprintf(name, sizeof name, "account-%d", account);
        account_files[account] = open_file(name);
        if (!load(account_files[account], &balances[account], sizeof(long))) balances[account] = OPENING_BALANCE;
    }
    journal = open_file("journal");
    int directory = open(".", O_RDONLY);
    if (directory < 0 || fsync(directory)) die("directory");
    close(directory);
}

int main(void) {
    struct entry pending;
    if (chdir(getenv("DATA"))) die("chdir");
    open_book();
    if (load(journal, &pending, sizeof pending) && pending.amount) execute(pending);
    serve();
}
