type Method = (...given: never[]) => unknown

/**
 * Replaces a method, to show that a simulation fails without it. `change` gets the original, bound
 * to its object. Returns the function that puts the original back.
 */
export function replaceMethod<T extends object, Name extends keyof T>(
  prototype: T,
  name: Name,
  change: (original: T[Name], self: T) => T[Name],
): () => void {
  const original = prototype[name]
  prototype[name] = function (this: T, ...given: never[]) {
    return (change((original as Method).bind(this) as T[Name], this) as Method)(...given)
  } as T[Name]
  return () => (prototype[name] = original)
}
