/** Checks the arguments of template functions, and converts constants to parameter types. */

import type { GoFunction, TypeName } from "./functions.ts";
import { type ConstantNode, type NumberNode, printNode } from "./nodes.ts";
import type { Scope } from "./scope.ts";
import { Int, Time, typeName, type Value } from "./values.ts";

function isAssignable(value: Value, type: TypeName): boolean {
  switch (type) {
    case "any":
    case "value":
      return true;
    case "string":
      return typeof value === "string";
    case "float64":
      return typeof value === "number";
    case "time.Time":
      return value instanceof Time;
    default:
      return value instanceof Int && value.type === type;
  }
}

/** Returns the value, or throws Go's error if it is not assignable to the type. */
export function checkType(value: Value, type: TypeName, scope: Scope): Value {
  if (isAssignable(value, type)) return value;
  throw scope.error(
    value === undefined
      ? `invalid value; expected ${type}`
      : `wrong type for value; expected ${type}; got ${typeName(value)}`,
  );
}

/** Throws Go's error for a wrong number of arguments. `argCount` excludes the piped argument. */
export function checkCount(
  { params, variadicType }: GoFunction,
  name: string,
  argCount: number,
  isPiped: boolean,
  scope: Scope,
): void {
  const count = argCount + (isPiped ? 1 : 0);
  if (variadicType === undefined ? count === params.length : count >= params.length) return;
  throw scope.error(
    variadicType === undefined
      ? `wrong number of args for ${name}: want ${params.length} got ${count}`
      : `wrong number of args for ${name}: want at least ${params.length} got ${argCount}`,
  );
}

/** Converts a constant to the parameter's type: 1 may be an int, a float or a duration. */
export function convertConstant(type: TypeName, node: ConstantNode, scope: Scope): Value {
  const text = printNode(node);
  switch (type) {
    case "any":
    case "value":
      return untypedConstant(node, scope);
    case "string":
      if (node.kind === "string") return node.text;
      throw scope.error(`expected string; found ${text}`);
    case "int":
    case "time.Duration":
      if (node.kind === "number" && node.int !== undefined) return new Int(node.int, type);
      throw scope.error(`expected integer; found ${text}`);
    case "float64":
      if (node.kind === "number" && node.float !== undefined) return node.float;
      throw scope.error(`expected float; found ${text}`);
    case "time.Time":
      throw scope.error(`can't handle ${text} for arg of type time.Time`);
  }
}

function untypedConstant(node: ConstantNode, scope: Scope): Value {
  switch (node.kind) {
    case "bool":
      return node.value;
    case "string":
      return node.text;
    case "number":
      return untypedNumber(node, scope);
  }
}

/** An untyped number is a float only if it is written as one. */
function untypedNumber({ int, float, isFloat, text }: NumberNode, scope: Scope): Value {
  if (isFloat) return float;
  if (int === undefined) throw scope.error(`${text} overflows int`);
  return new Int(int);
}
