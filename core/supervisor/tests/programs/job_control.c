// Stopping and resuming processes, process groups, and what happens to orphans.
#include "show.h"
#include <sys/prctl.h>
#include <sys/resource.h>

static int sleeper(int ms, int code) {
    int child = fork();
    if (child == 0) sleep_ms(ms), _exit(code);
    return child;
}
static void leave(int signal) { _exit(signal); }

int main(void) {
    int status, child = sleeper(100, 7);
    sleep_ms(50);
    SHOW(kill(child, SIGSTOP));
    SHOW(waitpid(child, &status, WUNTRACED) == child);
    SHOW(WIFSTOPPED(status) ? WSTOPSIG(status) : 0);
    sleep_ms(200);
    SHOW(waitpid(child, &status, WNOHANG | WUNTRACED));
    SHOW(kill(child, SIGCONT));
    SHOW(waitpid(child, &status, 0) == child);
    SHOW(WEXITSTATUS(status));

    // A process stops itself. SIGTSTP works in a group whose parent could resume it.
    for (int i = 0; i < 2; i++) {
        siginfo_t info;
        if ((child = fork()) == 0) setpgid(0, 0), raise(i ? SIGTSTP : SIGSTOP), sleep_ms(100), _exit(3);
        SHOW(waitid(P_PID, child, &info, WSTOPPED));
        SHOW(info.si_code == CLD_STOPPED && info.si_pid == child ? info.si_status : 0);
        SHOW(kill(-child, SIGCONT));
        SHOW(waitpid(child, &status, WCONTINUED) == child && WIFCONTINUED(status));
        TAKES(waitpid(child, &status, 0) == child);
    }

    // A wait for a group ignores the other children.
    int other = sleeper(0, 1);
    child = sleeper(100, 2);
    setpgid(child, child);
    TAKES(waitpid(-child, &status, 0) == child);
    SHOW(kill(other, SIGTERM));
    SHOW(waitpid(0, &status, 0) == other);
    SHOW(wait(NULL));

    // Orphans go to a subreaper, and receive the signal that they asked for.
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    int signals[] = {SIGUSR1, SIGKILL};
    for (int i = 0; i < 2; i++) {
        if ((child = fork()) == 0) {
            if (fork() == 0) signal(SIGUSR1, leave), prctl(PR_SET_PDEATHSIG, signals[i]), sleep(5), _exit(0);
            sleep_ms(50), _exit(0);
        }
        waitpid(child, NULL, 0);
        TAKES(wait(&status) > 0);
        SHOW(status);
    }

    // The test runs this program twice, which shows that the resource usage of a child does not vary.
    struct rusage usage;
    child = sleeper(0, 0);
    wait4(child, NULL, 0, &usage);
    usleep(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec + usage.ru_maxrss);
    return 0;
}
