- name: requests are served before authentication
  file: internal/frontend/kafka/sasl.go
  old: 'return s.authenticated || key == kmsg.ApiVersions'
  new: 'return true || key == kmsg.ApiVersions'
  package: internal/frontend/kafka
  test: TestNothingIsServedBeforeAuthentication

- name: a token is accepted without a handshake
  file: internal/frontend/kafka/sasl.go
  old: 'c.session.state != sessionAwaitsToken'
  new: 'false'
  package: internal/frontend/kafka
  test: TestNothingIsServedBeforeAuthentication

- name: an expired session continues
  file: internal/frontend/kafka/sasl.go
  old: 'c.session.token == "" || isSASL(key)'
  new: 'true'
  package: internal/frontend/kafka
  test: TestAnExpiredSessionMustReauthenticate

- name: reauthentication changes the subject
  file: internal/frontend/kafka/sasl.go
  old: 'identity.Subject != session.subject || '
  new: ''
  package: internal/frontend/kafka
  test: TestReauthenticationCannotChangeTheIdentity

- name: reauthentication changes the tenant
  file: internal/frontend/kafka/sasl.go
  old: ' || tenant != session.tenant'
  new: ''
  package: internal/frontend/kafka
  test: TestReauthenticationCannotChangeTheIdentity

- name: every token is an administrator
  file: internal/frontend/kafka/sasl.go
  old: 'session.roles = identity.Roles'
  new: 'session.roles = auth.RoleAdmin'
  package: internal/frontend/kafka
  test: TestTheTokenSelectsTheTenant

- name: a tenant token names any tenant
  file: internal/frontend/kafka/sasl_credentials.go
  old: 'identity.Tenant == operatorClaim && namesTenant'
  new: 'namesTenant'
  package: internal/frontend/kafka
  test: TestTheTokenSelectsTheTenant

- name: a token needs no tenant claim
  file: internal/frontend/kafka/sasl_credentials.go
  old: 'case !claimsTenant:'
  new: 'case !claimsTenant && c.user == "":'
  package: internal/frontend/kafka
  test: TestTheTokenSelectsTheTenant

- name: the user selects the tenant without a claim setting
  file: internal/frontend/kafka/sasl_credentials.go
  old: "case !tenantClaim && !identity.IsKey(), "
  new: "case "
  package: internal/frontend/kafka
  test: TestWithoutATenantClaimAllUseTheDefaultTenant

- name: large requests are read before authentication
  file: internal/frontend/kafka/conn_read.go
  old: 'size > maxUnauthenticatedBytes && !c.session.authenticated'
  new: 'false'
  package: internal/frontend/kafka
  test: TestRequestsAreSmallBeforeAuthentication

- name: ApiVersions ends the time limit of authentication
  file: internal/frontend/kafka/conn_read.go
  old: 'if c.session.authenticated {'
  new: 'if true {'
  package: internal/frontend/kafka
  test: TestApiVersionsDoesNotExtendTheTimeToAuthenticate

- name: requests have no size limit
  file: internal/frontend/kafka/conn_read.go
  old: 'case size > decode.MaxProduceBytes:'
  new: 'case false:'
  package: internal/frontend/kafka
  test: TestABadRequestClosesOnlyItsConnection

- name: every request may be as large as Produce
  file: internal/frontend/kafka/conn_read.go
  old: 'a.key != kmsg.Produce && size > decode.MaxOtherBytes'
  new: 'false'
  package: internal/frontend/kafka
  test: TestABadRequestClosesOnlyItsConnection

- name: reading ahead has no limit in bytes
  file: internal/frontend/kafka/conn_read.go
  old: ' || c.account.Held() >= readAheadBytes'
  new: ''
  package: internal/frontend/kafka
  test: TestReadingAheadIsLimited

- name: reading ahead has no limit in requests
  file: internal/frontend/kafka/conn_read.go
  old: 'limit := int32(readAhead)'
  new: 'limit := int32(1000)'
  package: internal/frontend/kafka
  test: TestReadingAheadIsLimited

- name: a half-close ends every request
  file: internal/frontend/kafka/conn_read.go
  old: 'if longPolls(a.key) {'
  new: 'if true {'
  package: internal/frontend/kafka
  test: TestAHalfCloseEndsOnlyLongPolls

- name: a half-close ends no long poll
  file: internal/frontend/kafka/conn_read.go
  old: 'if longPolls(a.key) {'
  new: 'if false {'
  package: internal/frontend/kafka
  test: TestAHalfCloseEndsOnlyLongPolls

- name: a waiting join counts as idle
  file: internal/frontend/kafka/conn_read.go
  old: 'case c.unfinished.Load() > 0:'
  new: 'case false:'
  package: internal/frontend/kafka
  test: TestOnlyAConnectionWithoutRequestsIsIdle

- name: a close resets the connection
  file: internal/frontend/kafka/conn.go
  old: 'c.linger()'
  new: ''
  package: internal/frontend/kafka
  test: TestAClosingReplyIsNotLostToAReset

- name: large responses have no limit
  file: internal/frontend/kafka/conn_write.go
  old: '!hold.TryResize(int64(len(frame)))'
  new: 'false'
  package: internal/frontend/kafka
  test: TestLargeResponsesAreLimitedInTotal

- name: connections have no limit
  file: internal/frontend/kafka/server.go
  old: 's.open.Load() >= int64(s.limits.Connections)'
  new: 'false'
  package: internal/frontend/kafka
  test: TestConnectionsAreLimited

- name: announced bytes take the whole budget
  file: internal/frontend/kafka/memory/budget.go
  old: 'b.shared.Size()/2'
  new: 'b.shared.Size()'
  package: internal/frontend/kafka/memory
  test: TestReservationsTakeAtMostHalfOfTheBudget

- name: the budget has no limit
  file: internal/frontend/kafka/memory/budget.go
  old: 'b.overdrawn == h'
  new: 'true'
  package: internal/frontend/kafka/memory
  test: TestOnlyOneRequestOverdrawsTheBudget

- name: Produce has any number of elements
  file: internal/frontend/kafka/decode/produce.go
  old: 'if scan.elements > MaxElements {'
  new: 'if false {'
  package: internal/frontend/kafka/decode
  test: TestAProduceRequestIsCountedBeforeItIsDecoded

- name: decoding is charged only its input
  file: internal/frontend/kafka/decode/decode.go
  old: 'len(body) * amplification'
  new: 'len(body)'
  package: internal/frontend/kafka/decode
  test: TestTheChargeCoversWhatKmsgAllocates

- name: other requests have any number of elements
  file: internal/frontend/kafka/decode/decode.go
  old: 'if elements > MaxElements {'
  new: 'if false {'
  package: internal/frontend/kafka/decode
  test: TestOtherRequestsAreRefusedBeyondTheElementLimit

- name: the tenant header is ignored silently
  file: node/kafka.go
  old: 'c.Tenancy && c.JWT.TenantClaim == ""'
  new: 'false'
  package: node
  test: TestKafkaSettingsAreValidated

- name: node IDs may collide
  file: node/kafka_peers.go
  old: 'nodeID(other.Kafka) != nodeID(p.address)'
  new: 'nodeID != nil'
  package: node
  test: TestAKafkaNodeIDCollisionStopsStartup

- name: clients are sent to a draining peer
  file: node/kafka_peers.go
  old: ' || peer.Draining'
  new: ''
  package: node
  test: TestClientsAreSentOnlyToLiveKafkaListeners

- name: a stalled consumer keeps scarce memory
  file: internal/frontend/kafka/conn_stall.go
  old: "if w.scarce() {"
  new: "if false {"
  package: internal/frontend/kafka
  test: TestAStalledClientIsClosedOnlyWhileMemoryIsScarce
