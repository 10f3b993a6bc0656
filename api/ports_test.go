package api

import (
	"waggle/broker"
	"waggle/feature/admin"
)

// What stands behind the ports in a real broker.
var (
	_ Broker = (*broker.Broker)(nil)
	_ Reads  = (*admin.Reader)(nil)
)
