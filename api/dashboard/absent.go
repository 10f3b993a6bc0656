package dashboard

import (
	"errors"
	"net/http"
	"strings"

	"waggle/api/frontend/exists"
	"waggle/client"
)

// found is ok for a result of package exists. After an action, the name is right, and has lost its last key or timer.
func (v *visit) found(err error) bool {
	missing, isMissing := errors.AsType[*exists.Error](err)
	if !isMissing {
		return v.ok(err)
	}
	return v.Done != "" || v.ok(refuse(http.StatusNotFound, "No"+strings.TrimPrefix(missing.Error(), "no")+"."))
}

// available is permitted for a part of the page that is also omitted if its feature is off.
func (v *visit) available(err error) bool {
	refused, isRefusal := errors.AsType[*client.Error](err)
	if errors.Is(err, client.ErrUnsupported) || isRefusal && isFeatureOff(refused) {
		return false
	}
	return v.permitted(err)
}
