package tiering

import (
	"crypto/rand"
	"fmt"
	"path"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Names have these forms. The random part keeps a restored database from using a name again.
//
//	CLUSTER-ID/QUEUE-ID/TIME-RANDOM
//	CLUSTER-ID/beacons/TIME-RANDOM-DELAY
//	CLUSTER-ID/beacons/marker-TIME-RANDOM
const (
	timeLayout    = "20060102T150405Z"
	randomLength  = 20
	uniquePattern = `[0-9]{8}T[0-9]{6}Z-[A-Z2-7]{20}`
)

var beaconPattern = regexp.MustCompile(`^[^/]+/beacons/` + uniquePattern + `-([0-9]{1,10})s$`)

func uniqueName(now time.Time) string {
	return now.UTC().Format(timeLayout) + "-" + rand.Text()[:randomLength]
}

func objectName(cluster string, queue int64, now time.Time) string {
	return fmt.Sprintf("%s/%d/%s", cluster, queue, uniqueName(now))
}

// objectPattern matches the names of a cluster's objects, in both Go and PostgreSQL.
func objectPattern(cluster string) string {
	return "^" + regexp.QuoteMeta(cluster) + "/[0-9]+/" + uniquePattern + "$"
}

func clusterOf(name string) string {
	cluster, _, _ := strings.Cut(name, "/")
	return cluster
}

// timeOf returns the time in the name of an object or a beacon, as text that sorts by time.
func timeOf(name string) string {
	text, _, _ := strings.Cut(path.Base(name), "-")
	return text
}

// markerName returns a name that no release takes for a beacon or an object, and so none deletes.
func markerName(cluster string, now time.Time) string {
	return beaconFolder(cluster) + "marker-" + uniqueName(now)
}

func beaconFolder(cluster string) string { return cluster + "/beacons/" }

func beaconName(cluster string, now time.Time, delay time.Duration) string {
	return fmt.Sprintf("%s%s-%ds", beaconFolder(cluster), uniqueName(now), int64(delay.Seconds()))
}

// beaconDelay returns the delete delay of a beacon's writer, or false for any other name.
func beaconDelay(name string) (time.Duration, bool) {
	match := beaconPattern.FindStringSubmatch(name)
	if match == nil {
		return 0, false
	}

	seconds, err := strconv.ParseUint(match[1], 10, 32)
	return time.Duration(seconds) * time.Second, err == nil
}
