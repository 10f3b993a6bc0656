package taskinfo

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

const (
	// MaxTasks limits the tasks that one worker knows of an app.
	MaxTasks = 1000
	// DigestLength is the number of characters that stand for one task in a Set.
	DigestLength = 6
	// ValuePartitions is the number of partitions over which senders spread a task that is limited by an argument.
	ValuePartitions = 64

	// BulkJobs is how many jobs with one value a sender puts there, before it uses a BulkPartition for them.
	BulkJobs = 500

	partitionPrefix = "task"
	bulkMark        = "="
	bulkDigits      = 16
)

// Digest returns the short form of a task's name, which keeps the URL of a pop small.
func Digest(task string) string {
	sum := sha256.Sum256([]byte(task))
	return base64.RawURLEncoding.EncodeToString(sum[:])[:DigestLength]
}

// Set is the tasks that a worker knows: their digests, sorted and joined. The empty Set stands for every task.
type Set string

// SetOf returns the set of the named tasks.
func SetOf(tasks ...string) Set {
	digests := make([]string, len(tasks))
	for i, task := range tasks {
		digests[i] = Digest(task)
	}
	return joinDigests(digests)
}

// ParseSet reads joined digests, in any order.
func ParseSet(text string) (Set, error) {
	isForeign := func(r rune) bool {
		isAlphanumeric := 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9'
		return !isAlphanumeric && r != '-' && r != '_'
	}
	switch {
	case len(text) > MaxTasks*DigestLength:
		return "", fmt.Errorf("must name at most %d tasks", MaxTasks)
	case text == "" || len(text)%DigestLength != 0 || strings.ContainsFunc(text, isForeign):
		return "", errors.New("must have 6 characters for each task: the start of its name's SHA-256 in base64url")
	}

	digests := make([]string, 0, len(text)/DigestLength)
	for ; text != ""; text = text[DigestLength:] {
		digests = append(digests, text[:DigestLength])
	}
	return joinDigests(digests), nil
}

func joinDigests(digests []string) Set {
	slices.Sort(digests)
	return Set(strings.Join(slices.Compact(digests), ""))
}

// Digests returns the digests of the set, in order.
func (s Set) Digests() []string {
	digests := make([]string, len(s)/DigestLength)
	for i := range digests {
		digests[i] = string(s[i*DigestLength:][:DigestLength])
	}
	return digests
}

// Has reports whether the set includes the task with this digest.
func (s Set) Has(digest string) bool {
	low, high := 0, len(s)/DigestLength
	for low < high {
		middle := (low + high) / 2
		switch found := string(s[middle*DigestLength:][:DigestLength]); {
		case found == digest:
			return true
		case found < digest:
			low = middle + 1
		default:
			high = middle
		}
	}
	return s == ""
}

// Partition returns the partition for a task's jobs without a key. Brokers do not read it while the task is held.
func Partition(task string) string { return partitionPrefix + ":" + task }

// ValuePartition is Partition for a task that is limited by an argument. number is below ValuePartitions.
func ValuePartition(task string, number int) string {
	return partitionPrefix + "." + strconv.Itoa(number) + ":" + task
}

// BulkPartition is Partition for the jobs of one value, which the token stands for. Brokers do not read on in it while
// one of its jobs is held.
func BulkPartition(task string, token uint64) string {
	return fmt.Sprintf("%s%s%0*x:%s", partitionPrefix, bulkMark, bulkDigits, token, task)
}

// IsBulk reports whether BulkPartition has named a partition.
func IsBulk(partition string) bool {
	return strings.HasPrefix(partition, partitionPrefix+bulkMark) && OwnerOf(partition) != ""
}

// OwnerOf returns the task of a partition that one of the functions above has named, and otherwise nothing.
func OwnerOf(partition string) (task string) {
	rest, hasPrefix := strings.CutPrefix(partition, partitionPrefix)
	if !hasPrefix {
		return ""
	}

	number, task, _ := strings.Cut(rest, ":")
	if number != "" && !isValuePartition(number) && !isBulkPartition(number) || CheckName("task", task) != nil {
		return ""
	}
	return task
}

func isValuePartition(suffix string) bool {
	digits, hasDot := strings.CutPrefix(suffix, ".")
	number, err := strconv.Atoi(digits)
	return hasDot && err == nil && number >= 0 && number < ValuePartitions && strconv.Itoa(number) == digits
}

func isBulkPartition(suffix string) bool {
	digits, hasMark := strings.CutPrefix(suffix, bulkMark)
	_, err := strconv.ParseUint(digits, 16, 64)
	return hasMark && len(digits) == bulkDigits && err == nil
}
