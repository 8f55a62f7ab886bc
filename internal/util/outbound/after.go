package outbound

import (
	"net/http"
	"strconv"
	"time"
)

// RetryAfter returns how long a server asks to wait before the next request. Its header Retry-After has a number of seconds or a time.
// Without a valid header, RetryAfter returns 0.
func RetryAfter(h http.Header) time.Duration {
	value := h.Get("Retry-After")
	if seconds, err := strconv.ParseUint(value, 10, 31); err == nil {
		return time.Duration(seconds) * time.Second
	}
	at, err := http.ParseTime(value)
	if err != nil {
		return 0
	}
	return max(time.Until(at), 0)
}
