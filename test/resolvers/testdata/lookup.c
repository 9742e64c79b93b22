// Reads lines of "ID NAME", and answers each with "ID ADDRESS..." in the order of getaddrinfo. A failed lookup has no address.
#include <netdb.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void *look_up(void *line) {
	char answer[2048], name[256], address[64];
	struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *found;
	if (sscanf(line, "%20s %255s", answer, name) == 2 && getaddrinfo(name, NULL, &hints, &found) == 0) {
		for (struct addrinfo *a = found; a != NULL && strlen(answer) < 1900; a = a->ai_next) {
			getnameinfo(a->ai_addr, a->ai_addrlen, address, sizeof address, NULL, 0, NI_NUMERICHOST);
			strcat(strcat(answer, " "), address);
		}
		freeaddrinfo(found);
	}
	puts(answer);
	fflush(stdout);
	free(line);
	return NULL;
}

int main(void) {
	char line[300];
	while (fgets(line, sizeof line, stdin) != NULL) {
		pthread_t thread;
		if (pthread_create(&thread, NULL, look_up, strdup(line)) != 0) {
			return 1;
		}
		pthread_detach(thread);
	}
	return 0;
}
