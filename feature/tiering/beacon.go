package tiering

import (
	"context"
	"errors"
	"fmt"
	"time"

	"waggle/feature/tiering/store"
	"waggle/internal/storage/objectstore"
)

// maxBeacons bounds a listing. Each database keeps one beacon, and one for each recent restart of its server.
const maxBeacons = 100_000

var errBeaconNotListed = errors.New("the store does not list a beacon that it has accepted; " +
	"it must have consistent listings")

// beacon shows that a database uses the objects under a cluster ID. To a database, a beacon is one of three things:
//
//   - Its own, if the running server has recorded it. The next one replaces it.
//   - Unknown. Another database has written it, so nothing is deleted until it expires.
//   - Inherited, if it was recorded before this server started. A copy cannot tell that from a restart, so the
//     original may exist. Until the beacon expires, objects from back then are not deleted after a shorter delay.
type beacon struct {
	objectstore.Info
	// delay is its writer's delete delay.
	delay time.Duration
}

// beaconEvery returns the time between a leader's beacons.
func beaconEvery(delay time.Duration) time.Duration { return min(delay/10, time.Minute) }

func listBeacons(ctx context.Context, bucket objectstore.Store, cluster string) ([]beacon, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	var beacons []beacon
	err := bucket.List(ctx, beaconFolder(cluster), func(info objectstore.Info) error {
		if len(beacons) == maxBeacons {
			return fmt.Errorf("there are more than %d; check the permission to delete", maxBeacons)
		}
		if delay, ok := beaconDelay(info.Name); ok {
			beacons = append(beacons, beacon{Info: info, delay: delay})
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("list beacons: %w", err)
	}
	return beacons, nil
}

// sendBeacon records and uploads a beacon, and then lists. Of two databases that do so at once, at least one finds the
// other.
func sendBeacon(ctx context.Context, w store.Writer, bucket objectstore.Store, state *store.State, cluster string,
) (name string, listed []beacon, err error) {
	name = beaconName(cluster, state.Now, state.Delay)
	if err := store.InsertBeacon(ctx, w, name, state.Delay); err != nil {
		return "", nil, fmt.Errorf("record a beacon: %w", err)
	}

	request, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := bucket.Put(request, name, []byte("waggle beacon\n")); err != nil {
		return "", nil, fmt.Errorf("upload a beacon: %w", err)
	}

	listed, err = listBeacons(ctx, bucket, cluster)
	return name, listed, err
}

// survey is what the beacons under one cluster ID say.
type survey struct {
	// bucket is the store that has the new beacon.
	bucket *confirmedStore
	// now is the time of the store.
	now time.Time
	// stoppedUntil is when the last unknown beacon expires, or zero.
	stoppedUntil time.Time
	// inherited beacons have not expired, and obsolete ones can be deleted.
	inherited, obsolete []string
}

// survey sends a beacon, and classifies the others.
func (s *Sweeper) survey(ctx context.Context, bucket *confirmedStore, state *store.State, cluster string,
) (*survey, error) {
	sent, listed, err := sendBeacon(ctx, s.fenced, bucket, state, cluster)
	if err != nil {
		return nil, err
	}

	found := &survey{bucket: &confirmedStore{Store: bucket.Store, proofs: []string{sent}}}
	names := make([]string, len(listed))
	for i, b := range listed {
		names[i] = b.Name
		if b.Name == sent {
			found.now = b.Modified
		}
	}
	if found.now.IsZero() {
		return nil, errBeaconNotListed
	}

	// The fence proves that no later leader's beacon is in the listing.
	known, err := store.KnownBeacons(ctx, s.fenced, beaconFolder(cluster), names)
	if err != nil {
		return nil, fmt.Errorf("look up beacons: %w", err)
	}
	rows := map[string]*store.Beacon{}
	for _, row := range known {
		rows[row.Name] = &row
	}
	for _, b := range listed {
		if b.Name != sent {
			found.add(b, rows[b.Name], state.Delay)
		}
	}
	return found, nil
}

// add classifies a beacon. row is nil for an unknown one.
func (s *survey) add(b beacon, row *store.Beacon, delay time.Duration) {
	expiry := b.Modified.Add(max(b.delay, delay))
	switch {
	case expiry.Before(s.now), row != nil && !row.Inherited:
		s.obsolete = append(s.obsolete, b.Name)
	case row != nil:
		s.inherited = append(s.inherited, b.Name)
	case expiry.After(s.stoppedUntil):
		s.stoppedUntil = expiry
	}
}
