import { foundCluster, installNodes, nodesOf, openKubernetesLab } from './kubernetes-lab.ts';

// `npm run lab:kubernetes` makes a cluster of three nodes, and keeps it until this process ends.

const lab = await openKubernetesLab();
const nodes = nodesOf(lab);
process.stdout.write(`export LIFEBOAT_KUBERNETES_LAB='${JSON.stringify(lab.place)}'\n`);
await installNodes(nodes);
process.stdout.write(`# the hosts run after ${process.uptime().toFixed(0)} s\n`);
await foundCluster(nodes);
process.stdout.write(`# the cluster is ready after ${process.uptime().toFixed(0)} s\n`);
