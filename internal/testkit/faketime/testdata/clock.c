// A preloaded library that adds an offset to a process's wall clock. The offset is a 64-bit count of seconds in the
// file that FAKETIME_OFFSET_FILE names. The file is mapped into memory, so every process sees a change at once.
//
// PostgreSQL reads the clock in a signal handler, so the functions below must not allocate memory or take a lock.
// That rules out libfaketime, which calls fopen to follow a changing offset and then corrupts the server's heap.

#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

static int (*real_clock_gettime)(clockid_t, struct timespec *);
static const int64_t *offset;

__attribute__((constructor)) static void load(void) {
	if (offset != NULL) {
		return;
	}
	real_clock_gettime = dlsym(RTLD_NEXT, "clock_gettime");

	int file = open(getenv("FAKETIME_OFFSET_FILE"), O_RDONLY);
	void *memory = mmap(NULL, sizeof *offset, PROT_READ, MAP_SHARED, file, 0);
	if (memory == MAP_FAILED) {
		perror("cannot map FAKETIME_OFFSET_FILE");
		_exit(1);
	}
	close(file);
	offset = memory;
}

int clock_gettime(clockid_t clock, struct timespec *now) {
	load(); // Another library's constructor may run before ours.

	int result = real_clock_gettime(clock, now);
	if (result == 0 && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)) {
		now->tv_sec += __atomic_load_n(offset, __ATOMIC_SEQ_CST);
	}
	return result;
}

int gettimeofday(struct timeval *now, void *zone) {
	struct timespec exact;
	int result = clock_gettime(CLOCK_REALTIME, &exact);
	now->tv_sec = exact.tv_sec;
	now->tv_usec = exact.tv_nsec / 1000;
	return result;
}

time_t time(time_t *now) {
	struct timespec exact;
	clock_gettime(CLOCK_REALTIME, &exact);
	if (now != NULL) {
		*now = exact.tv_sec;
	}
	return exact.tv_sec;
}
