package objectread

import "waggle/fault"

// IsReason reports whether a failure reason is that of an Error.
func IsReason(reason string) bool {
	return reason == fault.ObjectStoreUnavailable || reason == fault.ObjectDamaged
}
