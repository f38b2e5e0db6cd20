import { BaseSequencer, type TestSpecification } from 'vitest/node'

/**
 * Vitest starts the largest files first. The files of `test/conformance` are small but run for
 * minutes, so that one of them would end a run alone, beside an idle core.
 */
export class SweepsFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const isSweep = ({ moduleId }: TestSpecification): boolean =>
      /\/test\/conformance\/.*\.long\.test\.ts$/.test(moduleId)
    return (await super.sort(files)).sort((a, b) => Number(isSweep(b)) - Number(isSweep(a)))
  }
}
