/**
 * Evaluates the pipelines inside `{{ }}` like Go's text/template, with the same order, argument
 * types and error messages. A pipeline is a list of commands separated by `|`, and each command's
 * result is passed to the next as its last argument.
 *
 * In all methods, `dot` is the current value of `.`, and `piped` is the previous command's result.
 * `args` holds all words of the command, so `args[0]` is the function or field itself. Setting
 * `scope.node` records the location for error messages.
 */

import { BadRequest, LimitExceeded } from "../../model/errors.ts";
import { quote } from "../go/quote.ts";
import { checkCount, checkType, convertConstant } from "./arguments.ts";
import { findFunction, isShortCircuit, type ShortCircuit } from "./function-table.ts";
import type { CallContext, GoFunction, TypeName } from "./functions.ts";
import { checkSize } from "./limits.ts";
import { findMethod } from "./methods.ts";
import {
  type AnyNode,
  type ArgNode,
  type ChainNode,
  type CommandNode,
  type FieldNode,
  type PipeNode,
  printNode,
  type VariableNode,
} from "./nodes.ts";
import type { Scope } from "./scope.ts";
import { isObject, isTrue, LabelMap, type Value } from "./values.ts";

/** Marks that no value is piped into a command. */
const NOT_PIPED = Symbol("missing");
type PipedValue = Value | typeof NOT_PIPED;

export class Evaluator {
  readonly #scope: Scope;
  readonly #context: CallContext;

  constructor(scope: Scope, context: CallContext) {
    this.#scope = scope;
    this.#context = context;
  }

  evalPipeline(dot: Value, pipe: PipeNode): Value {
    this.#scope.node = pipe;
    let value: PipedValue = NOT_PIPED;
    for (const command of pipe.commands) {
      // As in Go, a command that returns nil (null) yields a missing value (undefined).
      value = this.#evalCommand(dot, command, value) ?? undefined;
    }
    const result = value as Value;
    for (const { names } of pipe.variables) {
      if (pipe.isAssign) this.#scope.assign(names[0]!, result);
      else this.#scope.variables.push({ name: names[0]!, value: result });
    }
    return result;
  }

  #evalCommand(dot: Value, command: CommandNode, piped: PipedValue): Value {
    const { args } = command;
    const first = args[0]!;
    switch (first.kind) {
      case "field":
        return this.#evalField(dot, first, args, piped);
      case "chain":
        return this.#evalChain(dot, first, args, piped);
      case "variable":
        return this.#evalVariable(dot, first, args, piped);
      case "identifier":
        return this.#evalFunction(dot, first.name, first, command, args, piped);
      case "pipe":
        this.#checkNoArgs(args, piped);
        return this.evalPipeline(dot, first);
    }
    this.#scope.node = first;
    this.#checkNoArgs(args, piped);
    if (first.kind === "nil") throw this.#scope.error("nil is not a command");
    if (first.kind === "dot") return dot;
    return convertConstant("any", first, this.#scope);
  }

  #checkNoArgs(args: readonly ArgNode[], piped: PipedValue): void {
    if (args.length > 1 || piped !== NOT_PIPED) {
      throw this.#scope.error(`can't give argument to non-function ${printNode(args[0]!)}`);
    }
  }

  #evalField(dot: Value, node: FieldNode, args: readonly ArgNode[], piped: PipedValue): Value {
    this.#scope.node = node;
    return this.#evalFieldPath(dot, dot, { node, names: node.names }, args, piped);
  }

  #evalChain(dot: Value, node: ChainNode, args: readonly ArgNode[], piped: PipedValue): Value {
    this.#scope.node = node;
    if (node.base.kind === "nil") {
      throw this.#scope.error(`indirection through explicit nil in ${printNode(node)}`);
    }
    const base = this.#evalArg(dot, "any", node.base);
    return this.#evalFieldPath(dot, base, { node, names: node.names }, args, piped);
  }

  #evalVariable(
    dot: Value,
    node: VariableNode,
    args: readonly ArgNode[],
    piped: PipedValue,
  ): Value {
    this.#scope.node = node;
    const { value } = this.#scope.getVariable(node.names[0]!);
    if (node.names.length > 1) {
      return this.#evalFieldPath(dot, value, { node, names: node.names.slice(1) }, args, piped);
    }
    this.#checkNoArgs(args, piped);
    return value;
  }

  /** Evaluates a chain of field names. The last may be a method, which takes the arguments. */
  #evalFieldPath(
    dot: Value,
    receiver: Value,
    { node, names }: { node: AnyNode; names: readonly string[] },
    args: readonly ArgNode[],
    piped: PipedValue,
  ): Value {
    let value = receiver;
    for (let index = 0; index < names.length - 1; index++) {
      value = this.#evalMember(dot, value, names[index]!, node, NO_ARGS, NOT_PIPED);
    }
    return this.#evalMember(dot, value, names[names.length - 1]!, node, args, piped);
  }

  #evalMember(
    dot: Value,
    receiver: Value,
    name: string,
    node: AnyNode,
    args: readonly ArgNode[],
    piped: PipedValue,
  ): Value {
    if (receiver === undefined) return undefined;
    if (receiver === null) throw this.#scope.error(`nil pointer evaluating interface {}.${name}`);
    const isMap = receiver instanceof LabelMap || isObject(receiver);
    if (!isMap)
      return this.#invoke(dot, findMethod(receiver, name, this.#scope), name, node, args, piped);
    if (args.length > 1 || piped !== NOT_PIPED) {
      throw this.#scope.error(`${name} is not a method but has arguments`);
    }
    // A missing label is "", and a missing key of any other map is nil.
    if (receiver instanceof LabelMap) return receiver.data.get(name) ?? "";
    return Object.hasOwn(receiver, name) ? receiver[name] : null;
  }

  #evalFunction(
    dot: Value,
    name: string,
    node: ArgNode,
    command: AnyNode,
    args: readonly ArgNode[],
    piped: PipedValue,
  ): Value {
    this.#scope.node = node;
    if (isShortCircuit(name)) return this.#shortCircuit(dot, name, args, piped);
    const callee = (this.#context.find ?? findFunction)(name);
    if (callee === undefined) throw this.#scope.error(`${quote(name)} is not a defined function`);
    return this.#invoke(dot, callee, name, command, args, piped);
  }

  /** `and` and `or` return the deciding argument without evaluating later ones. */
  #shortCircuit(
    dot: Value,
    name: ShortCircuit,
    args: readonly ArgNode[],
    piped: PipedValue,
  ): Value {
    const rest = args.slice(1);
    if (rest.length === 0 && piped === NOT_PIPED) {
      throw this.#scope.error(`wrong number of args for ${name}: want at least 1 got 0`);
    }
    let value: Value;
    for (const arg of rest) {
      value = this.#evalArg(dot, "value", arg);
      // A true argument decides `or`, and a false one decides `and`.
      if (isTrue(value) === (name === "or")) return value;
    }
    return piped === NOT_PIPED ? value : piped;
  }

  #invoke(
    dot: Value,
    callee: GoFunction,
    name: string,
    node: AnyNode,
    args: readonly ArgNode[],
    piped: PipedValue,
  ): Value {
    const argCount = Math.max(args.length - 1, 0);
    checkCount(callee, name, argCount, piped !== NOT_PIPED, this.#scope);
    const { params, variadicType } = callee;
    const first = args[1];
    const defersLine =
      callee.ignoresFirst && first?.kind === "identifier" && first.name === "__line__";
    const values: Value[] = defersLine ? [""] : [];
    for (let index = values.length; index < argCount; index++) {
      values.push(this.#evalArg(dot, params[index] ?? variadicType!, args[index + 1]!));
    }
    if (piped !== NOT_PIPED)
      values.push(checkType(piped, params[argCount] ?? variadicType!, this.#scope));
    if (defersLine && !callee.ignoresFirst(values.slice(1)))
      values[0] = this.#evalArg(dot, params[0]!, first);
    const { budget } = this.#context;
    budget.chargeStep();
    for (const value of values) if (typeof value === "string") budget.chargeRead(value.length);
    let result: Value;
    try {
      result = callee.run(values, this.#context);
    } catch (error) {
      throw this.#wrapError(error, name, node);
    }
    if (typeof result === "string") {
      checkSize(result.length);
      budget.chargeStep(result.length);
    }
    return result;
  }

  /**
   * Adds the function name and location to an error. Limit errors and bugs pass through unchanged.
   */
  #wrapError(error: unknown, name: string, node: AnyNode): unknown {
    if (error instanceof LimitExceeded || !(error instanceof BadRequest)) return error;
    this.#scope.node = node;
    return this.#scope.error(`error calling ${name}: ${error.message}`);
  }

  /** Evaluates an argument. A constant takes the parameter's type. */
  #evalArg(dot: Value, type: TypeName, node: ArgNode): Value {
    this.#scope.node = node;
    switch (node.kind) {
      case "dot":
        return checkType(dot, type, this.#scope);
      case "nil":
        if (type === "any" || type === "value") return null;
        throw this.#scope.error(`cannot assign nil to ${type}`);
      case "field":
        return checkType(this.#evalField(dot, node, NO_ARGS, NOT_PIPED), type, this.#scope);
      case "variable":
        return checkType(this.#evalVariable(dot, node, NO_ARGS, NOT_PIPED), type, this.#scope);
      case "pipe":
        return checkType(this.evalPipeline(dot, node), type, this.#scope);
      case "identifier":
        return checkType(
          // A bare function name is called without arguments, so the node also serves as its
          // command.
          this.#evalFunction(dot, node.name, node, node, NO_ARGS, NOT_PIPED),
          type,
          this.#scope,
        );
      case "chain":
        return checkType(this.#evalChain(dot, node, NO_ARGS, NOT_PIPED), type, this.#scope);
      default:
        return convertConstant(type, node, this.#scope);
    }
  }
}

const NO_ARGS: readonly ArgNode[] = [];
