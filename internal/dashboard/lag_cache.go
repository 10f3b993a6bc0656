package dashboard

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"waggle/client"
)

// The group list reads every partition. A list that took slowList or longer is reused for lagKept.
const slowList, lagKept, maxCachedLists = 200 * time.Millisecond, 30 * time.Second, 32

type cachedList struct {
	groups []client.GroupSummary
	at     time.Time
}

// lagCache is keyed by the user's token and tenant header.
type lagCache struct {
	mu    sync.Mutex
	lists map[string]cachedList
}

func (c *lagCache) get(key string) (cachedList, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.lists, func(_ string, l cachedList) bool { return time.Since(l.at) > lagKept })
	list, found := c.lists[key]
	return list, found
}

func (c *lagCache) put(key string, list cachedList) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.lists) < maxCachedLists {
		c.lists[key] = list
	}
}

func (v *visit) listGroups() ([]client.GroupSummary, error) {
	key, began := fmt.Sprintf("%q %q", v.token, v.r.Header.Values(client.TenantHeader)), time.Now()
	if list, found := v.lag.get(key); found {
		if _, err := get[struct{}](v, "dlq", "limit", "1"); err != nil { // a cheap request with the same access rules
			return nil, err
		}
		v.lagNote = ", as of " + list.at.UTC().Format(time.TimeOnly)
		return slices.Clone(list.groups), nil
	}
	groups, err := v.client.Groups(v.ctx)
	if err == nil && time.Since(began) >= slowList {
		v.lag.put(key, cachedList{slices.Clone(groups), began})
	}
	return groups, err
}
