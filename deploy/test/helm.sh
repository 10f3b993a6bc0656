#!/bin/sh
# Called by `make suite NAME=helm`: on a real Kubernetes of three nodes, installs the chart with the last release, upgrades it to
# this source, rolls back, upgrades again and finalizes, while a producer and a consumer work through the Service. No request may
# fail. It needs no Docker engine.
set -eu
cd "$(dirname "$0")/../.."

url=http://waggle.waggle:6632
chart=deploy/helm/waggle
version=$(cat version.txt)
earlier=$(sed 's/ *#.*//' deploy/test/releases | grep . | tail -n 1 | cut -d ' ' -f 1)

caller=test-helm patience=120
. deploy/test/steps.sh

ours() { kubectl --namespace waggle "$@"; }
helm() { "$HELM" --namespace waggle "$@"; }

# runs RELEASE: three brokers of it are live, and no other.
runs() { ours exec service/waggle -- /waggle migrate status | grep -E '^waggle-' | awk '{ print $2 }' | xargs | grep -qx "$1 $1 $1"; }

upgrade() {
	helm upgrade waggle $chart --reuse-values --wait --timeout 5m --set image.tag="$version" >/dev/null
	await "three brokers of $version" runs "$version"
}

roll_back() {
	helm rollback waggle 1 --wait --timeout 5m
	await "three brokers of $earlier" runs "$earlier"
}

finalize() { helm upgrade waggle $chart --reuse-values --wait --timeout 5m --set upgrade.finalize="$version" >/dev/null; }

# planned TEXT: the hook's last plan says so.
planned() {
	ours logs job/waggle-plan
	ours logs job/waggle-plan | grep -qF "$1" || fail "the plan does not say: $1"
}

# disk NAME: a volume, which clusters usually make by themselves.
disk() {
	mkdir -p -m 777 "/run/disks/$1"
	kubectl apply --filename - >/dev/null <<-END
		apiVersion: v1
		kind: PersistentVolume
		metadata: {name: $1}
		spec:
		  capacity: {storage: 5Gi}
		  accessModes: [ReadWriteOnce]
		  hostPath: {path: /run/disks/$1}
		  nodeAffinity:
		    required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [node-1]}]}]}
	END
}

try_upgrades() {
	say "install $earlier, with no other value than small requests"
	disk database
	helm install waggle $chart --create-namespace --wait --timeout 5m --set image.tag="$earlier",resources.requests.cpu=50m
	await "the Service leads to a broker" curl --silent --fail --max-time 2 --output /dev/null $url/health
	await "three brokers of $earlier" runs "$earlier"
	helm test waggle --timeout 2m

	say "upgrade, roll back, upgrade again and finalize: nobody notices"
	deploy/compose/witness.sh $url "$0" upgrade
	planned "Upgrade to $version, without downtime"
	deploy/compose/witness.sh $url "$0" roll_back
	planned "Rollback to $earlier, without downtime"
	deploy/compose/witness.sh $url "$0" upgrade
	deploy/compose/witness.sh $url "$0" finalize
	ours logs job/waggle-finalize
	helm test waggle --timeout 2m

	say "the plan stops a rollback to a release that is locked out"
	curl --silent --fail --output /dev/null $url/api/v1/tasks/declare --data '{"app":"shop"}'
	! helm upgrade waggle $chart --reuse-values --set image.tag=0.5.0 >/dev/null 2>&1 || fail "the upgrade went ahead"
	planned "a rolling rollback cannot work"
	runs "$version" || fail "a broker was replaced"
}

refuses() { [ "$(curl --silent --max-time 2 --output /dev/null --write-out '%{http_code}' "$1:6632/api/v1/cluster")" = 401 ]; }

# A second release, in a namespace that admits only restricted pods. It has a schema of its own in the first one's database.
try_production() {
	say "an external database, API keys, both listeners and the spool"
	kubectl create namespace shop
	kubectl label namespace shop pod-security.kubernetes.io/enforce=restricted
	kubectl --namespace shop create secret generic db --from-literal=uri=postgres://waggle:only-to-try@waggle-postgres.waggle/waggle
	disk spool
	"$HELM" --namespace shop install jobs $chart --wait --timeout 5m --set replicas=1,resources.requests.cpu=50m \
		--set database.secret=db,apiKeys.enabled=true,kafka.enabled=true,sqs.enabled=true,spool.enabled=true \
		--set networkPolicy.restricted=true,database.schema=shop

	address=jobs-waggle.shop
	await "a request without a key is refused" refuses $address
	key=$(kubectl --namespace shop exec service/jobs-waggle -- /waggle api-key create admin --role admin)
	kubectl --namespace shop create secret generic jobs-waggle-token --from-literal=token="$key"
	"$HELM" --namespace shop test jobs --timeout 2m
	for port in 9092 9324; do
		bash -c ": </dev/tcp/$address/$port" || fail "nothing listens on port $port"
	done

	bin/waggle spool maintenance on --url http://$address:6632 --token "$key"
	"$HELM" --namespace shop upgrade jobs $chart --reuse-values >/dev/null
	kubectl --namespace shop logs job/jobs-waggle-plan | grep "spools all pushes" || fail "the plan has not checked the spool"
}

# explain a failure by what the cluster has to say.
explain() {
	code=$?
	[ $code = 0 ] && return
	{
		kubectl get pod --all-namespaces --output wide
		kubectl get event --all-namespaces --field-selector type!=Normal | tail -n 20
		for namespace in waggle shop; do
			kubectl --namespace $namespace logs --selector app.kubernetes.io/name --all-containers --prefix --tail 5
		done
	} >&2 || true
	exit $code
}

# pack_waggle SOURCE VERSION: an image like that of deploy/Dockerfile.
pack_waggle() {
	mkdir "$folder/$2"
	CGO_ENABLED=0 go build -C "$1" -buildvcs=false -o "$folder/$2/waggle" .
	deploy/test/pack-image.sh "waggle:$2" "$folder/$2" '{"Entrypoint":["/waggle"],"Cmd":["serve"],"User":"65532:65532"}' \
		"$folder/images/$2.tar"
}

# pack_postgres: Debian's packages stand in for the official image, and are kept for the next run.
pack_postgres() {
	kept=$PWD/bin/postgres-17-image.tar
	if [ ! -e "$kept" ]; then
		debootstrap --variant=minbase --include=postgresql-17 trixie "$folder/postgres" >"$folder/said" 2>&1 ||
			{ tail "$folder/said" >&2; fail "debootstrap failed"; }
		rm -rf "$folder/postgres/var/cache/apt/archives"
		install deploy/test/stand-ins/postgres.sh "$folder/postgres/entrypoint.sh"
		config='{"Entrypoint":["/entrypoint.sh"],"Env":["PATH=/usr/lib/postgresql/17/bin:/usr/sbin:/usr/bin"]}'
		deploy/test/pack-image.sh postgres:17 "$folder/postgres" "$config" "$kept.new"
		mv "$kept.new" "$kept"
	fi
	ln -s "$kept" "$folder/images/node-1/postgres.tar"
}

case ${1:-} in
inside)
	trap explain EXIT
	try_upgrades
	try_production
	say "all is well"
	exit
	;;
?*)
	# The witness calls this script again for what it watches.
	"$@"
	exit
	;;
esac

PATH=$PATH:/usr/sbin
deploy/test/ensure-kube.sh
HELM=$(deploy/dev/ensure-helm.sh)
export HELM

say "images"
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
trap 'exit 1' INT TERM
mkdir -p "$folder/images/node-1" "$folder/pause"
CGO_ENABLED=0 go build -C deploy/test/kubernetes -o "$folder/pause/pause" ./pause
deploy/test/pack-image.sh waggle-test/pause:latest "$folder/pause" '{"Entrypoint":["/pause"]}' "$folder/images/pause.tar"
pack_waggle . "$version"
deploy/test/extract-release.sh "$folder/source" >/dev/null
pack_waggle "$folder/source" "$earlier"
pack_postgres

deploy/test/cluster.sh "$PWD/bin/kube" "$folder/images" "$PWD/deploy/test/helm.sh" inside
