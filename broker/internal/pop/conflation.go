package pop

import "waggle/broker/internal/dispatch"

// Conflation is a property of a queue and a group, stored at the group's registration. A claim for such a group gives
// the newest visible record of each partition and leases everything from the cursor to it, so that the ack of that one
// record commits past all that were skipped. What a ready set knows of the policy holds as long as the set: a group
// whose policy is another has another row, and claims that name the old one find no cursor.

// nothing is the answer of a pop that found nothing: it is nil unless the group conflates or the request asks it to.
func (svc *Service) nothing(req dispatch.Request, sets []*dispatch.ReadySet) *PopAnswer {
	conflating := req.Conflates()
	if len(sets) > 0 {
		conflating = svc.dispatcher.AllConflate(sets)
	}
	if !conflating && !req.Conflates() {
		return nil
	}
	return &PopAnswer{Group: req.Group, Conflation: conflating, ConflationConflict: req.Conflicts(conflating)}
}

// paused is the answer of a pop that came while pops are paused, which is told by what it asks for: the stored policy
// is not read then.
func (svc *Service) paused(req dispatch.Request) *PopAnswer {
	if !req.Conflates() {
		return nil
	}
	return &PopAnswer{Group: req.Group, Conflation: true, Paused: svc.dispatcher.PopsPaused()}
}
