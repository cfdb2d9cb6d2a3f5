// Preloaded into a driver. Every name is the loopback, unless the file $OUTAGE_FILE exists.
// $SLOW_FILE delays each lookup, and $MOVED_FILE gives it another loopback address.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <stdlib.h>
#include <unistd.h>

static int exists(const char *variable) {
	const char *file = getenv(variable);
	return file && access(file, F_OK) == 0;
}

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **found) {
	if (exists("SLOW_FILE")) {
		sleep(1);
	}
	if (exists("OUTAGE_FILE")) {
		return EAI_NONAME;
	}
	__typeof__(getaddrinfo) *real = dlsym(RTLD_NEXT, "getaddrinfo");
	return real(exists("MOVED_FILE") ? "127.0.0.2" : "127.0.0.1", service, hints, found);
}
