package health

import (
	"fmt"

	"waggle/internal/domain/jobinfo"
	"waggle/internal/lib/spelling"
)

// OpenLimitRemedy finds the cause of many open messages.
const OpenLimitRemedy = "Run `waggle why QUEUE --group GROUP` to find the key or the retries that cause it, " +
	"and `waggle group messages GROUP --queue QUEUE` to list them."

const shownKeyRunes = 200

// OpenLimit is how close a group with key or message delivery is to its maxOpen.
type OpenLimit struct {
	// Group names it.
	Group Group
	// Open counts its open messages.
	Open int64
	// MaxOpen is its setting or the default, and Highest the most that fits in a broker's memory.
	MaxOpen, Highest int64
	// Partition has the most waiting messages among those with open and unread ones.
	Partition string
	// Waiting counts its open messages without a lease. Unread is 0 if there is no such partition.
	Waiting, Unread int64
	// Key is zero if none holds up messages there, or if that is not known.
	Key BusyKey
}

// BusyKey is the key with the most messages behind it.
type BusyKey struct {
	// Text or Base64 is the key, if it could be read.
	Text, Base64 string
	// Encrypted keeps the key out of findings, which are stored and sent in the clear.
	Encrypted bool
	// Offset is that of its earliest open message, and Behind counts those that wait for it.
	Offset, Behind int64
}

// String names the key in a sentence.
func (k BusyKey) String() string {
	switch {
	case k.Encrypted:
		return "an encrypted key"
	case k.Base64 != "":
		return "key base64:" + spelling.Clip(k.Base64, shownKeyRunes)
	case k.Text == "":
		return "a key"
	}
	return fmt.Sprintf("key %q", spelling.Clip(k.Text, shownKeyRunes))
}

// Limit returns the maxOpen that is in effect.
func (o OpenLimit) Limit() int64 { return min(o.MaxOpen, o.Highest) }

// LimitText states that limit.
func (o OpenLimit) LimitText() string {
	if o.MaxOpen > o.Highest {
		return fmt.Sprintf("maxOpen is %d, of which %d fit in the broker's memory", o.MaxOpen, o.Highest)
	}
	return fmt.Sprintf("maxOpen is %d", o.MaxOpen)
}

// Stopped reports whether the limit keeps the group from reading the partition.
func (o OpenLimit) Stopped() bool {
	return o.Unread > 0 && !jobinfo.MayOpen(int(o.Limit()), int(o.Open), max(int(o.Waiting), 1), int(o.Waiting))
}

// Raise says how to make room for the unread messages. configure completes a command line from its flag.
func (o OpenLimit) Raise(configure func(flag string) string) string {
	raised := min(2*(o.Open+o.Unread), o.Highest, jobinfo.HighestMaxOpen)
	switch {
	case int64(jobinfo.NearLimit(int(raised))) > o.Open:
		return "`" + configure(fmt.Sprint("--max-open ", raised)) + "` lets the group read on."
	case o.Highest < jobinfo.HighestMaxOpen:
		return "A higher limit needs brokers with more memory."
	}
	return "The limit cannot be raised enough."
}

// Check returns a finding if the partition is stopped, and otherwise nil.
func (o OpenLimit) Check() *Finding {
	if !o.Stopped() {
		return nil
	}

	cause := ""
	if o.Key.Behind*2 >= max(o.Waiting, 1) {
		cause = fmt.Sprintf("; %s at offset %d holds up %d of them", o.Key, o.Key.Offset, o.Key.Behind)
	}
	raise := o.Raise(func(flag string) string { return "waggle group configure GROUP --queue QUEUE " + flag })
	return finding("open-message-limit", asTenant(OpenLimitRemedy+" "+raise, o.Group.Tenant),
		"%s has stopped reading partition %s: it has %s, and %s%s",
		o.Group, o.Partition, Counted(o.Open, "open message"), o.LimitText(), cause)
}
