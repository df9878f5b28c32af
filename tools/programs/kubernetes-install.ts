import { provideKubernetes } from './provide-kubernetes.ts';

// `npm run kubernetes:install` puts the programs of Kubernetes into the cache, and prints their
// directory.

process.stdout.write(`${await provideKubernetes()}\n`);
