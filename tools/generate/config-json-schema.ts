import * as z from 'zod';
import { configSchema } from '../../src/host/config/sections/config-schema.ts';

/** Returns the JSON Schema of the configuration. Editors support draft 7 best. */
export function configJsonSchema(): object {
  return {
    title: 'Configuration of etcd-lifeboat',
    description: 'Checks each key by itself. `lifeboat config check` also checks how they fit together.',
    ...z.toJSONSchema(configSchema, {
      io: 'input',
      target: 'draft-7',
      override: ({ zodSchema, jsonSchema, path }) => {
        // A section without keys is null in YAML.
        if (path.length === 2 && jsonSchema.type === 'object' && jsonSchema.required === undefined)
          Object.assign(jsonSchema, { type: ['object', 'null'] });
        // See `listOrOne`.
        const isListOrOne = zodSchema instanceof z.ZodPipe && zodSchema.in instanceof z.ZodTransform;
        if (!isListOrOne || jsonSchema.type !== 'array') return;
        delete jsonSchema.type;
        jsonSchema.anyOf = [{ type: 'array' }, jsonSchema.items as z.core.JSONSchema.JSONSchema];
      },
    }),
  };
}
