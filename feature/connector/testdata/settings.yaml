# For each setting of the connectors file, a test which shows that it takes effect or is refused.
# TestEverySettingHasATest fails when a key or a type is added without an entry here.
#
# A test is named by its folder, relative to the package. Parentheses hold a type, and braces list alternatives.

# Outboxes
../outbox/TestOwnOutboxIsRepairedRoutedAndPruned:
  - outboxes.{table,columnMapping,retentionDays,routes.topicPattern,routes.queues}
../outbox/TestRowsReachTheirTenantOnceAndInSequenceOrder:
  - outboxes.tenant
../outbox/TestAFailedTransformFailsOnlyItsRow:
  - outboxes.routes.transform.{expression,onError}
host/TestAnOutboxDeletesRowsInItsOwnDatabase:
  - outboxes.{databaseUrl,after}

# Transforms
TestTheLimitsOfEveryTransformReachTheEngine:
  - outboxes.routes.transform.{timeoutMs,maxDepth,maxOutputBytes}
  - sources({http,kafka,nats,rabbitmq}).transform.{timeoutMs,maxDepth,maxOutputBytes}
  - destinations({http,kafka,nats,rabbitmq,inbox}).transform.{timeoutMs,maxDepth,maxOutputBytes}

# All sources
host/TestEachTypeOfSourceShapesMessagesByItsSettings:
  - sources({http,kafka,nats,rabbitmq}).{idempotencyKeyHeader,idempotencyKeyPath,aggregateIdPath,storeHeaders}
  - sources({http,kafka,nats,rabbitmq}).{eventTypeHeader,eventTypePath,payloads,splitPath}
  - sources({http,kafka,nats,rabbitmq}).transform.{expression,onError}
  - sources({http,kafka,nats,rabbitmq}).filter.{require,exclude}.{header,equals,in,matches,exists}
host/TestEachTypeOfSourceStoresWhereItsSettingsSay:
  - sources({http,kafka,nats,rabbitmq}).{type,tenant,queue,dedupWindowDays}
  - sources({http,kafka,nats,rabbitmq}).{consumption,databaseUrl,table,columnMapping,retentionDays}

# All destinations
host/TestEachTypeOfDestinationSelectsAndPacesMessagesByItsSettings:
  - destinations({http,kafka,nats,rabbitmq,inbox}).{type,tenant,queue,delivery,startFrom,topics,filter}
  - destinations({http,kafka,nats,rabbitmq,inbox}).{timeoutMs,concurrency,ratePerSecond,maxAttempts}
  - destinations({http,kafka,nats,rabbitmq,inbox}).transform.{expression,onError}

# HTTP
webhook/TestOnlyValidCredentialsAreAccepted:
  - sources(http).auth(bearer).{type,token}
  - sources(http).auth(api-key).{type,key}
webhook/TestASignatureNeedsItsBodyAndOneListedSecret:
  - sources(http).auth({hmac,standard-webhooks,github,stripe,slack,shopify}).{type,secret}
host/TestTheSettingsOfASourceShapeItsMessages:
  - sources(http).auth({api-key,hmac}).headerName
host/TestSourcesAnswerOverHTTP:
  - sources(http).{maxBodyBytes,rateLimit.requestsPerMinute}
TestARateLimitRefillsAfterItsBurst:
  - sources(http).rateLimit.burst
TestSecuritySettingsThatCannotWorkAreRejected:
  - sources(http).tls.{caFile,certFile,keyFile,serverName}
host/TestTheSettingsOfAnHTTPDestinationReachItsReceiver:
  - destinations(http).{baseUrl,path,headers}
  - destinations(http).auth(header).{type,headerName,headerValue}
  - destinations(http).auth(basic).{type,username,password}
  - destinations(http).auth(oauth2).{type,tokenUrl,clientId,clientSecret,scope,audience,extraParams}
webhook/TestADestinationSignsWithEverySecret:
  - destinations(http).signingSecret
host/TestHTTPWithMutualTLS:
  - destinations(http).tls.{caFile,certFile,keyFile,serverName}

# Kafka
host/TestKafkaWithMutualTLS:
  - "{sources,destinations}(kafka).{bootstrapServers,securityProtocol}"
  - "{sources,destinations}(kafka).tls.{caFile,certFile,keyFile,serverName}"
  - sources(kafka).topics
  - destinations(kafka).topic
kafka/TestEachSASLMechanismLogsIn:
  - "{sources,destinations}(kafka).{saslMechanism,saslUsername,saslPassword}"
kafka/TestALoginCarriesTheExtensionsAndARefusedTokenIsReplaced:
  - "{sources,destinations}(kafka).oauth.extensions"
TestAKafkaTokenRequestCarriesItsSettings:
  - "{sources,destinations}(kafka).oauth.{tokenUrl,clientId,clientSecret,scope,audience,extraParams}"
kafka/TestAFailedCommitLosesNothing:
  - sources(kafka).groupId
kafka/TestBatchesHaveTheChosenCompression:
  - destinations(kafka).compression

# NATS
host/TestNATSWithMutualTLS:
  - "{sources,destinations}(nats).{servers,tls.caFile,tls.certFile,tls.keyFile,tls.serverName}"
  - sources(nats).stream
  - destinations(nats).subject
host/TestNATSWithCredentialsFilesAndSeeds:
  - "{sources,destinations}(nats).{credentialsFile,nkeySeed}"
nats/TestASourceThatCannotReceiveSaysWhy:
  - sources(nats).{username,password}
nats/TestAPasswordThatChangesLaterIsNamed:
  - destinations(nats).{username,password}
nats/TestAChangedFilterIsRefusedUntilTheDurableMatches:
  - sources(nats).{durable,filterSubject}
host/TestFixedHeadersReachKafkaAndNATS:
  - destinations({kafka,nats}).headers
  - "{sources,destinations}(nats).token"

# RabbitMQ
host/TestRealRabbitMQWithMutualTLS:
  - "{sources,destinations}(rabbitmq).tls.{caFile,certFile,keyFile,serverName}"
  - sources(rabbitmq).{connectionUrl,queueName}
amqp/TestRabbitMQDestination:
  - destinations(rabbitmq).{url,exchange,routingKey,headers}

# Inbox tables
host/TestAnInboxDestinationUsesTheTableThatItsSettingsName:
  - destinations(inbox).{databaseUrl,table,columnMapping,retentionDays}

# Archives
host/TestAnArchiveSelectsAndPacesUploadsByItsSettings:
  - destinations(s3).{type,queue,topics,concurrency,timeoutMs}
TestArchiveKeysAreChecked:
  - destinations(s3).{delivery,maxAttempts,ratePerSecond}
archive/TestTenantsAreArchivedSeparately:
  - destinations(s3).tenant
archive/TestStartFromAndFilterSelectMessages:
  - destinations(s3).{startFrom,filter}
archive/TestMessagesWaitForTheSizeOrTheInterval:
  - destinations(s3).{objectBytes,flushSeconds}
archive/TestAnArchiveRestoresItsQueue:
  - destinations(s3).{prefix,compression}
s3/TestAnUploadIsSignedForTheHostThatItsKeysName:
  - destinations(s3).{bucket,endpoint,region,pathStyle,accessKeyId,secretAccessKey,sessionToken}
s3/TestARoleIsAskedOnceWhileItsCredentialsLast:
  - destinations(s3).role({web-identity,container,instance}).{type,endpoint}
  - destinations(s3).role(web-identity).{arn,tokenFile}
  - destinations(s3).role(container).tokenFile
s3/TestAStoreGetsTheClientCertificateUnderItsServerName:
  - destinations(s3).tls.{caFile,certFile,keyFile,serverName}
