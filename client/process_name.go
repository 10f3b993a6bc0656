package client

import (
	"net/url"
	"os"
	"strconv"
	"sync"
)

// processName tells this process from the other workers of a group on the dashboard.
var processName = sync.OnceValue(func() string {
	host, _ := os.Hostname() // the broker also shows the address
	return url.QueryEscape(host) + ":" + strconv.Itoa(os.Getpid())
})
