// Two threads take two locks in opposite orders, so the program may hang.
#include <pthread.h>

static pthread_mutex_t left = PTHREAD_MUTEX_INITIALIZER, right = PTHREAD_MUTEX_INITIALIZER;

static void *take_both(void *first) {
    pthread_mutex_t *second = first == &left ? &right : &left;
    pthread_mutex_lock(first);
    pthread_mutex_lock(second);
    pthread_mutex_unlock(second);
    pthread_mutex_unlock(first);
    return NULL;
}

int main(void) {
    pthread_t one, other;
    pthread_create(&one, NULL, take_both, &left);
    pthread_create(&other, NULL, take_both, &right);
    pthread_join(one, NULL);
    pthread_join(other, NULL);
}
