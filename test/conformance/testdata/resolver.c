// Preloaded into a driver. Every name is the loopback, until the file $OUTAGE_FILE exists.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <stdlib.h>
#include <unistd.h>

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **found) {
	if (access(getenv("OUTAGE_FILE"), F_OK) == 0) {
		return EAI_NONAME;
	}
	__typeof__(getaddrinfo) *real = dlsym(RTLD_NEXT, "getaddrinfo");
	return real("127.0.0.1", service, hints, found);
}
