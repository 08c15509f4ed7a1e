/* A compiled filter that keeps the records whose value contains its argument. It flushes only before it reads. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static char input[1 << 16];
static char output[1 << 16];

int main(int count, char **arguments) {
  if (count != 2) return 2;
  setvbuf(stdout, output, _IOFBF, sizeof output);
  size_t kept = 0;
  ssize_t added;
  while ((added = read(0, input + kept, sizeof input - 1 - kept)) > 0) {
    input[kept + added] = '\0';
    char *record = input, *value, *end;
    while ((value = strchr(record, '\n')) && (end = strchr(value + 1, '\n'))) {
      *end = '\0';
      if (strstr(value, arguments[1])) printf("forward\n%s\n", record);
      else puts("filter");
      record = end + 1;
    }
    kept = strlen(record);
    memmove(input, record, kept);
    fflush(stdout);
  }
  return added < 0 || kept > 0;
}
