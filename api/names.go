package api

import (
	"fmt"
	"strings"

	"waggle/api/internal/web"
	"waggle/feature/pushitem"
)

const (
	maxName          = pushitem.MaxName
	maxTransactionID = pushitem.MaxTransactionID
)

func checkName(what, name string) error { return pushitem.CheckName(what, name) }

func checkOptional(what string, name *string) error {
	if name == nil {
		return nil
	}
	return checkName(what, *name)
}

// checkGroup checks the name of a consumer group, which may hold what other names may not.
func checkGroup(name string) error {
	if len(name) > maxName {
		return fmt.Errorf("consumerGroup is longer than %d bytes", maxName)
	}
	return nil
}

// groupName normalises a consumer group: storage cannot hold U+0000.
func groupName(name string) string { return strings.ReplaceAll(name, "\x00", "\ufffd") }

// messageNames are the partition id and the transaction id of a path that names a message. Only the latter may hold
// slashes.
func messageNames(x *web.Exchange) (partition, transaction string) {
	partition, transaction, _ = strings.Cut(x.Names[0]+"/"+x.Names[1], "/")
	return partition, transaction
}
