package memorykv

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"waggle/client"
)

// A broker's limits, so that a test fails where production would.
const (
	maxOperations = 256
	maxKeyBytes   = 512
	maxValueBytes = 64 << 10
	maxTTLSeconds = 100 * 365 * 24 * 3600
)

var namespacePattern = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,63}$`)

func checkAll(operations []client.KVOp) error {
	if len(operations) > maxOperations {
		return fmt.Errorf("more than %d operations; split the request", maxOperations)
	}

	written := map[place]bool{}
	for i, o := range operations {
		if err := check(o); err != nil {
			return fmt.Errorf("operation %d: %w", i, err)
		}
		if strings.HasPrefix(o.Op, "get") {
			continue
		}

		at := place{o.Namespace, o.Key}
		if written[at] {
			return fmt.Errorf("operation %d: its key is written twice; send one write per key", i)
		}
		written[at] = true
	}
	return nil
}

func check(o client.KVOp) error {
	if err := checkNamespace(o.Namespace); err != nil {
		return err
	}

	switch o.Op {
	case "get", "delete":
		return checkKeys(o.Key)
	case "getMany":
		return checkKeys(o.Keys...)
	case "getPrefix":
		if o.Prefix == "" {
			return errors.New("prefix must not be empty")
		}
		return nil
	case "put", "putIfAbsent", "incr":
		return checkWrite(o)
	}
	return errors.New("op must be get, getMany, getPrefix, put, putIfAbsent, delete or incr")
}

func checkNamespace(namespace string) error {
	if !namespacePattern.MatchString(namespace) {
		return fmt.Errorf("the namespace must match %s", namespacePattern)
	}
	return nil
}

func checkKeys(keys ...string) error {
	for _, key := range keys {
		if key == "" || len(key) > maxKeyBytes || strings.Contains(key, "\x00") {
			return fmt.Errorf("key must be a string of 1 to %d bytes of UTF-8 without NUL", maxKeyBytes)
		}
	}
	return nil
}

func checkWrite(o client.KVOp) error {
	switch {
	case o.Forever == (o.TTLSeconds != 0):
		return errors.New("set exactly one of ttlSeconds and forever:true")
	case o.TTLSeconds < 0 || o.TTLSeconds > maxTTLSeconds:
		return fmt.Errorf("ttlSeconds must be from 1 to %d", maxTTLSeconds)
	case o.Op == "incr" && o.Expect != nil:
		return errors.New("expect applies to put and delete")
	case o.Op == "incr" && numberOf(string(o.Delta)) == nil:
		return errors.New("delta must be a number")
	case o.Op != "incr" && o.Value == nil:
		return errors.New("value is required; it may be null")
	case len(o.Value) > maxValueBytes:
		return fmt.Errorf("value must have at most %d bytes", maxValueBytes)
	}
	return checkKeys(o.Key)
}
